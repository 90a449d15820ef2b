// What a finished model call really used, as the provider reported it.

/**
 * The token counts of one call, and the other facts that its price depends on. A usage that was not reported is
 * `undefined`, never zeros. An optional field is absent if the response does not report it.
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
  /** File searches that the provider ran and bills by use. */
  readonly fileSearches?: number | undefined;
  /** The id of the response, by which a later call can continue from it. */
  readonly id?: string | undefined;
  /** The model that served the call, as the response names it. */
  readonly model?: string | undefined;
  /** The service tier that served the call, as the response names it: `priority`, `flex`, `batch`, `fast`. */
  readonly tier?: string | undefined;
  /** The call was processed within one region, for which the provider bills a surcharge. */
  readonly isRegional?: boolean | undefined;
  /**
   * If the provider ran several prompts for one call (compaction, an advisor): each billed prompt, with its own model.
   * Their tokens add up to the counts above. Each is priced separately.
   */
  readonly parts?: readonly Usage[] | undefined;
};
