// What a finished model call really used, as the provider reported it.

/**
 * Token counts of one call, and what else its price depends on. Explicit zeros are zeros; a missing usage is
 * `undefined`, not this. An optional field is absent where the answer does not say it.
 */
export type Usage = {
  /** Input tokens that were not read from a cache (cache writes excluded too). */
  readonly inputTokens: number;
  readonly cacheReadTokens: number;
  readonly cacheWriteTokens: number;
  /** Output tokens, reasoning included. */
  readonly outputTokens: number;
  /** Those of `cacheWriteTokens` that the cache keeps for an hour. */
  readonly hourCacheWriteTokens?: number | undefined;
  /** Web searches that the provider ran and bills by use. */
  readonly webSearches?: number | undefined;
  /** The same of searches in files that the provider stores. */
  readonly fileSearches?: number | undefined;
  /** The id of the answer, by which a later call can go on with it. */
  readonly id?: string | undefined;
  /** The model that served the call, as the answer names it. */
  readonly model?: string | undefined;
  /** The service tier that served it, as the answer names it: `priority`, `flex`, `batch`, `fast`. */
  readonly tier?: string | undefined;
  /** It was kept in one region, for which the provider bills a surcharge. */
  readonly isRegional?: boolean | undefined;
  /**
   * Where one call made the provider run several prompts (compaction, an advisor), each of those that are billed, with
   * its own model. Their tokens add up to the counts above; each is priced by itself.
   */
  readonly parts?: readonly Usage[] | undefined;
};
