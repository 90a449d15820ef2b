// How much input came from the providers' prompt caches, and what cache misses cost.

import { totalInputTokens } from '../call/counted-tokens.ts';
import type { Usage } from '../call/usage.ts';
import type { CACHE_AMOUNTS } from './hour-sum.ts';

/** See `AMOUNTS`. An absent amount is 0. */
export type CacheAmounts = { readonly [Name in (typeof CACHE_AMOUNTS)[number]]?: number | undefined };

/** The cache amounts of one call. If the usage is estimated, its cache status is unknown. */
export function toCacheAmounts(usage: Usage, isEstimated: boolean): CacheAmounts {
  return isEstimated
    ? { cacheUnknownTokens: totalInputTokens(usage) }
    : { cacheReadTokens: usage.cacheReadTokens };
}

/**
 * Formats the percentage of input that was read from a cache, rounded down, such as `83 %`. Returns `~83 %` if the
 * cache status is known for only part of the input, `unknown` if it is not known at all, and '' if there was no input.
 */
export function toCachedShare(amounts: CacheAmounts & { readonly inputTokens: number }): string {
  const { inputTokens, cacheReadTokens = 0, cacheUnknownTokens = 0 } = amounts;
  const knownTokens = inputTokens - cacheUnknownTokens;
  if (knownTokens <= 0) return inputTokens === 0 ? '' : 'unknown';
  return `${cacheUnknownTokens > 0 ? '~' : ''}${Math.floor((100 * cacheReadTokens) / knownTokens)} %`;
}
