// Which of the tokens that a provider reports count against token limits.

import type { Usage } from './usage.ts';

/** Input tokens, split into those that the provider did not read from its cache and those that it did. */
export type InputTokens = { readonly input: number; readonly cacheReads: number };

/** The tokens of a call as limits count them. */
export type CountedTokens = InputTokens & { readonly output: number };

/**
 * A call's cost in the token units. `input` is uncached input plus cache writes. Limits that count cache reads add
 * `cacheReads`. Output includes reasoning. In dollars, cache reads always count: see `costMicros`.
 */
export function countedTokens(usage: Usage): CountedTokens {
  const { inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens } = usage;
  return { input: inputTokens + cacheWriteTokens, cacheReads: cacheReadTokens, output: outputTokens };
}

/** All input tokens of a call, cached or not. The estimator predicts this number from the request body. */
export function totalInputTokens(usage: Usage): number {
  return usage.inputTokens + usage.cacheReadTokens + usage.cacheWriteTokens;
}
