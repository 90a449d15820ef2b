// Determines which provider-reported tokens count against token limits.

import type { Usage } from './usage.ts';

/** Input tokens, split into uncached tokens and tokens read from the provider's cache. */
export type InputTokens = { readonly input: number; readonly cacheReads: number };

/** A call's token counts, in the form used by limits. */
export type CountedTokens = InputTokens & { readonly output: number };

/**
 * Returns a call's cost in tokens. `input` is uncached input plus cache writes. Limits that count cache reads add
 * `cacheReads`. Output includes reasoning. Dollar costs always include cache reads (see `costMicros`).
 */
export function countedTokens(usage: Usage): CountedTokens {
  const { inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens } = usage;
  return { input: inputTokens + cacheWriteTokens, cacheReads: cacheReadTokens, output: outputTokens };
}

/** All input tokens of a call, cached or not. The estimator predicts this number from the request body. */
export function totalInputTokens(usage: Usage): number {
  return usage.inputTokens + usage.cacheReadTokens + usage.cacheWriteTokens;
}
