// Generates the agents' calls from a seed. The prompt controls the mock provider's response, because no header passes
// through every gateway.

import { createHash } from 'node:crypto';
import type { Behaviour } from '../../examples/provider/behaviour.ts';
import { parsePrompt } from '../../examples/provider/prompt.ts';
import type { ReceivedRequest } from '../../examples/provider/provider.ts';
import type { Scenario } from './scenarios.ts';

export type Call = {
  /** A streamed chat completion that asks for its usage. */
  readonly body: string;
  readonly inputTokens: number;
  /** The number of tokens that the agent must read for the call to count as served. */
  readonly wantedTokens: number;
  /** True if the agent then disconnects before the end of the stream. */
  readonly isAborted: boolean;
};

/**
 * The `max_tokens` of every call, equal to the longest response. This tightest possible cap favours gateways that
 * reserve the cap.
 */
const MAX_TOKENS = 128;
const MEDIAN_OUTPUT_TOKENS = 30;
const OUTPUT_SIGMA = 0.7;

/** Each word, with its space, is one token for both the mock provider and a real tokenizer. */
const WORDS = ['the', 'old', 'man', 'and', 'his', 'dog', 'ran', 'far', 'off', 'for', 'one', 'day'];

/** The same seed, scenario, agent and turn give the same call, whatever happened before. */
export function drawCall(seed: number, scenario: Scenario, agent: number, turn: number): Call {
  const bytes = createHash('sha256').update(`${seed} ${scenario.name} ${agent} ${turn}`).digest();
  const draw = (index: number): number => (bytes.readUInt32BE(4 * index) + 0.5) / 2 ** 32;
  const normal = Math.sqrt(-2 * Math.log(draw(0))) * Math.cos(2 * Math.PI * draw(1));
  const length = Math.round(MEDIAN_OUTPUT_TOKENS * Math.exp(OUTPUT_SIGMA * normal));
  const outputTokens = Math.max(4, Math.min(MAX_TOKENS, length));
  const call = toCall(20 + Math.floor(120 * draw(2)), outputTokens, scenario.tokenMs);
  if (draw(3) >= scenario.abortShare) return call;
  return { ...call, isAborted: true, wantedTokens: Math.ceil(outputTokens / 2) };
}

/** A call whose response is read to its end. */
export function toCall(words: number, outputTokens: number, tokenMs: number): Call {
  const text = Array.from({ length: words }, (_, index) => WORDS[index % WORDS.length]).join(' ');
  const body = JSON.stringify({
    model: 'gpt-4o',
    messages: [{ role: 'user', content: `Answer in ${outputTokens} words, ${tokenMs} ms apart: ${text}` }],
    max_tokens: MAX_TOKENS,
    stream: true,
    stream_options: { include_usage: true },
  });
  const prompt = parsePrompt(Buffer.from(body));
  if (prompt.kind === 'invalid') throw new Error(prompt.problem);
  return { body, inputTokens: prompt.value.inputTokens, wantedTokens: outputTokens, isAborted: false };
}

/** Returns the mock provider's behaviour for a request, as encoded in its prompt. */
export function toBehaviour({ body }: ReceivedRequest): Partial<Behaviour> {
  const [, words, ms] = /Answer in (\d+) words, (\d+) ms apart/.exec(body.toString()) ?? [];
  return words === undefined ? {} : { outputTokens: Number(words), eventDelayMs: Number(ms) };
}

/** Returns the mean total of input and output tokens for a call that is not aborted. */
export function meanCallTokens(): number {
  const scenario = { name: 'mean', agents: 1, tokenMs: 20, abortShare: 0 };
  const calls = Array.from({ length: 5_000 }, (_, turn) => drawCall(0, scenario, 0, turn));
  return Math.round(
    calls.reduce((sum, call) => sum + call.inputTokens + call.wantedTokens, 0) / calls.length,
  );
}
