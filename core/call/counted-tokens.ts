// Which of the tokens that a provider reports count against token limits.

import type { Usage } from './usage.ts';

/** Input tokens without those that the provider read from its cache, and those. */
export type InputTokens = { readonly input: number; readonly cacheReads: number };

/** The tokens of a call as limits count them. */
export type CountedTokens = InputTokens & { readonly output: number };

/**
 * What a call costs in the token units. Uncached input and cache writes are `input`; limits add `cacheReads` where they count them. Output
 * includes reasoning. In dollars cache reads always count: see `costMicros`.
 */
export function countedTokens(usage: Usage): CountedTokens {
  const { inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens } = usage;
  return { input: inputTokens + cacheWriteTokens, cacheReads: cacheReadTokens, output: outputTokens };
}

/** All input tokens of a call, cached or not: what the features of its body describe. */
export function wholeInputTokens(usage: Usage): number {
  return usage.inputTokens + usage.cacheReadTokens + usage.cacheWriteTokens;
}
