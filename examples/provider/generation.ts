// What one call generates and what it costs: decided once, then rendered in each provider's format.

import type { Behaviour } from './behaviour.ts';
import { type Output, toFixedOutput } from './output.ts';
import type { Prompt } from './prompt.ts';
import type { Charge, Tokens } from './reply.ts';

export type Generation = {
  /** A 1-based sequence number, from which ids are derived. */
  readonly number: number;
  readonly model: string;
  readonly choices: number;
  readonly tokensPerChoice: number;
  /** The content blocks of each choice. */
  readonly outputs: readonly Output[];
  /** True if the text was truncated by the caller's output cap. */
  readonly capped: boolean;
  readonly charge: Charge;
  /**
   * The usage that the response reports, or undefined if it reports none. It may be deliberately wrong, but the charge
   * is always correct.
   */
  readonly reported: Tokens | undefined;
  /** The usage of a compaction before the message, billed separately; absent if there was none. */
  readonly compaction?: Tokens;
};

const NO_TOKENS: Tokens = { input: 0, cacheRead: 0, cacheWrite: 0, output: 0 };

/**
 * Plans the output and token counts of a call. Each choice has `behaviour.outputTokens` tokens, limited by the caller's
 * cap. Up to `cacheReadTokens` of the input are cache reads, and up to `cacheWriteTokens` of the remainder are cache
 * writes.
 */
export function planGeneration(prompt: Prompt, behaviour: Behaviour, number: number): Generation {
  const cap = prompt.maxOutputTokens ?? Number.POSITIVE_INFINITY;
  const tokensPerChoice = Math.min(behaviour.outputTokens, cap);
  const cacheRead = Math.min(behaviour.cacheReadTokens, prompt.inputTokens);
  const cacheWrite = Math.min(behaviour.cacheWriteTokens, prompt.inputTokens - cacheRead);
  const tokens: Tokens = {
    input: prompt.inputTokens - cacheRead - cacheWrite,
    cacheRead,
    cacheWrite,
    output: 0,
  };
  const actual: Tokens = { ...tokens, output: tokensPerChoice * prompt.choices };
  const reports = { actual, none: undefined, zero: NO_TOKENS } as const;
  return {
    number,
    model: prompt.model,
    choices: prompt.choices,
    tokensPerChoice,
    outputs: [toFixedOutput(tokensPerChoice, number)],
    capped: cap < behaviour.outputTokens,
    charge: { model: prompt.model, tokens },
    reported: reports[behaviour.usage],
  };
}

/** A copy of the generation with these outputs, which no cap truncates. */
export function withOutputs(generation: Generation, outputs: readonly Output[]): Generation {
  const { reported, choices } = generation;
  const tokensPerChoice = outputs.reduce((sum, { tokens }) => sum + tokens, 0);
  const isActual = reported !== undefined && reported !== NO_TOKENS;
  return {
    ...generation,
    outputs,
    tokensPerChoice,
    capped: false,
    reported: isActual ? { ...reported, output: tokensPerChoice * choices } : reported,
  };
}

/** A copy of the generation with a compaction of `input` tokens. */
export function withCompaction(generation: Generation, input: number): Generation {
  if (input === 0) return generation;
  const compaction = { ...NO_TOKENS, input, output: Math.ceil(input / 10) };
  const { model, tokens } = generation.charge;
  const together = { ...tokens, input: tokens.input + input, output: tokens.output + compaction.output };
  return { ...generation, compaction, charge: { model, tokens: together } };
}
