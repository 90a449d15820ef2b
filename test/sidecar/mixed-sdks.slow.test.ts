// Several SDKs run concurrently under token, dollar and concurrency limits, while calls are aborted, fail or omit their
// usage. Every agent finishes, and our totals match the provider's.

import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import Anthropic from '@anthropic-ai/sdk';
import { streamText } from 'ai';
import OpenAI from 'openai';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { sumUsage } from '../../sidecar/observe/records/usage-totals.ts';
import { type Governed, policyOf, startGoverned } from './governed.ts';
import { until } from './until.ts';

const SEED = 14;
const TURNS = 12;
const AT_ONCE = 3;
const OUTPUT_TOKENS = 12;

/** How a call ends: its `x-provider-*` headers, and the number of chunks after which the caller aborts. */
type Fate = { readonly headers: Readonly<Record<string, string>>; readonly givenUpAfter?: number };

/** Calls whose usage the provider reports. */
const TOLD: readonly Fate[] = [
  { headers: {} },
  { headers: { 'x-provider-cache-read-tokens': '100' } },
  { headers: { 'x-provider-compaction-tokens': '400' } },
];

/** Calls whose usage must be estimated. */
const UNTOLD: readonly Fate[] = [
  { headers: { 'x-provider-usage': 'none' } },
  { headers: { 'x-provider-fault': 'error:6' } },
  { headers: { 'x-provider-fault': 'abort:6' } },
  { headers: {}, givenUpAfter: 4 },
];

/** Makes one streaming call and yields its chunks. */
type Ask = (
  account: string,
  prompt: string,
  options: { readonly headers: Readonly<Record<string, string>>; readonly signal: AbortSignal },
) => AsyncIterable<unknown>;

let governed: Governed;
beforeAll(async () => {
  governed = await startGoverned({
    policies: policyOf([
      '{name: tokens, unit: TotalTokens, rates: [{limit: 12000, window: 2s}]}',
      '{name: spend, unit: USD, rates: [{limit: "0.05", window: 2s}]}',
      `{name: at-once, unit: Concurrency, max: ${AT_ONCE}}`,
    ]),
    provider: { behaviour: { thinkMs: 10, eventDelayMs: 2, outputTokens: OUTPUT_TOKENS } },
  });
});
afterAll(() => governed.close());

const openaiUrl = (agent: string): string => `${governed.url}/@${agent}/openai/v1`;
const anthropicUrl = (agent: string): string => `${governed.url}/@${agent}/anthropic`;

async function* pieces<T>(stream: PromiseLike<AsyncIterable<T>>): AsyncGenerator<T> {
  yield* await stream;
}

/** `ai` reports errors as parts of its stream. */
async function* partsOf(parameters: Parameters<typeof streamText>[0]): AsyncGenerator<unknown> {
  for await (const part of streamText({ ...parameters, onError: () => undefined }).stream) {
    if (part.type === 'error') throw part.error;
    if (part.type === 'text-delta') yield part;
  }
}

const SDKS: Readonly<Record<string, Ask>> = {
  'openai-chat': (account, content, options) =>
    pieces(
      new OpenAI({ baseURL: openaiUrl(account), apiKey: account }).chat.completions.create(
        { model: 'gpt-5-mini', messages: [{ role: 'user', content }], stream: true },
        options,
      ),
    ),
  'openai-responses': (account, input, options) =>
    pieces(
      new OpenAI({ baseURL: openaiUrl(account), apiKey: account }).responses.create(
        { model: 'gpt-5-mini', input, stream: true },
        options,
      ),
    ),
  anthropic: (account, content, options) =>
    pieces(
      new Anthropic({ baseURL: anthropicUrl(account), apiKey: account }).messages.create(
        {
          model: 'claude-haiku-4-5',
          max_tokens: 64_000,
          messages: [{ role: 'user', content }],
          stream: true,
        },
        options,
      ),
    ),
  'vercel-openai': (account, prompt, { headers, signal }) =>
    partsOf({
      model: createOpenAI({ baseURL: openaiUrl(account), apiKey: account })('gpt-5-mini'),
      prompt,
      headers,
      abortSignal: signal,
    }),
  'vercel-anthropic': (account, prompt, { headers, signal }) =>
    partsOf({
      model: createAnthropic({ baseURL: `${anthropicUrl(account)}/v1`, apiKey: account })('claude-haiku-4-5'),
      prompt,
      headers,
      abortSignal: signal,
    }),
};

/** A seeded Park-Miller random number generator. */
function createDice(seed: number): (sides: number) => number {
  let state = seed;
  return (sides) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % sides;
  };
}

/** Runs a call until it ends. Resolves to whether the response was complete. */
async function play(ask: Ask, account: string, prompt: string, fate: Fate): Promise<boolean> {
  const gone = new AbortController();
  let came = 0;
  try {
    for await (const _ of ask(account, prompt, { headers: fate.headers, signal: gone.signal })) {
      came += 1;
      if (came === fate.givenUpAfter) gone.abort();
    }
    return !gone.signal.aborted && came > 0;
  } catch (error) {
    // The failure must never be caused by a limit.
    expect(String(error)).not.toMatch(/limit|budget/i);
    return false;
  }
}

/** Runs one agent's turns, retrying each failed call once. */
async function work(name: string, ask: Ask, seed: number): Promise<number> {
  const roll = createDice(seed);
  let finished = 0;
  for (let turn = 0; turn < TURNS; turn++) {
    const prompt = `Turn ${turn}. ${'Look at the next file. '.repeat(20 + roll(60))}`;
    const isTold = roll(3) > 0;
    const fates = isTold ? TOLD : UNTOLD;
    const fate = fates[roll(fates.length)] as Fate;
    const account = isTold ? name : `${name}-untold`;
    if ((await play(ask, account, prompt, fate)) || (await play(ask, account, prompt, { headers: {} })))
      finished += 1;
  }
  return finished;
}

it(`all clients finish, and the sidecar's and provider's totals match (seed ${SEED})`, async () => {
  const names = Object.keys(SDKS);
  const finished = await Promise.all(
    Object.entries(SDKS).map(([name, ask], at) => work(name, ask, SEED + at)),
  );
  expect(finished).toEqual(names.map(() => TURNS));
  const { meter } = governed.provider;
  await meter.idle();
  expect(meter.report().peakOpenCalls).toBeLessThanOrEqual(AT_ONCE);
  const oursOf = (account: string): ReturnType<typeof sumUsage> =>
    sumUsage(governed.sidecar.usage().filter(({ agent }) => agent === account));
  for (const name of names) {
    const theirs = meter.total({ account: name });
    const input = theirs.inputTokens + theirs.cacheReadTokens + theirs.cacheWriteTokens;
    await until(
      () => oursOf(name),
      (ours) => ours.outputTokens === theirs.outputTokens,
    );
    const ours = oursOf(name);
    expect([name, ours.admitted, ours.inputTokens, ours.outputTokens]).toEqual([
      name,
      theirs.calls,
      input,
      theirs.outputTokens,
    ]);
    // We round up each call, but the provider rounds only the total.
    expect(Math.abs(ours.spendMicros - theirs.costMicros)).toBeLessThanOrEqual(theirs.calls);
  }
  const untold = names.map((name) => `${name}-untold`);
  const theirs = untold.map((account) => meter.total({ account }));
  const ours = untold.map(oursOf);
  const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
  const billed = sum(theirs.map(({ inputTokens, outputTokens }) => inputTokens + outputTokens));
  const counted = sum(ours.map(({ inputTokens, outputTokens }) => inputTokens + outputTokens));
  expect(counted / billed).toBeGreaterThan(0.9);
  expect(counted / billed).toBeLessThan(1.3);
});
