// Detects bogus usage reports from faulty servers, such as the maximum integer for "unknown". Charging such a report
// would put a budget into permanent debt.

import { MEDIA, type MediaTokens, type Usage } from './usage.ts';

/**
 * The largest plausible token count. It is 100 times the largest context window, but still below the maximum 32-bit
 * integer.
 */
const MAX_COUNT = 1e9;
const MAX_SEARCHES = 100_000;
/** The largest plausible cost of one call: $10,000. */
const MAX_MICROS = 1e10;

/** Whether every amount in the report is possible for a single call. */
export function isPlausible(usage: Usage): boolean {
  const { media, sold, imageTool, parts, reportedMicros = 0 } = usage;
  return (
    hasPlausibleTokens(usage) &&
    Math.max(usage.cacheWriteTokens, sold?.count ?? 0) <= MAX_COUNT &&
    searchesOf(usage) <= MAX_SEARCHES &&
    reportedMicros <= MAX_MICROS &&
    (media === undefined || MEDIA.every((medium) => hasPlausibleTokens(media[medium]))) &&
    (imageTool === undefined || isPlausible(imageTool)) &&
    (parts === undefined || parts.every(isPlausible))
  );
}

function searchesOf({ webSearches = 0, mapsSearches = 0, fileSearches = 0 }: Usage): number {
  return webSearches + mapsSearches + fileSearches;
}

function hasPlausibleTokens(tokens: MediaTokens | undefined): boolean {
  if (tokens === undefined) return true;
  return Math.max(tokens.inputTokens, tokens.cacheReadTokens, tokens.outputTokens) <= MAX_COUNT;
}
