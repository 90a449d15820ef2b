// The actual usage of a finished model call, as reported by the provider.

/** The non-text media types that tokens can encode. */
export const MEDIA = ['audio', 'image', 'video'] as const;
export type Medium = (typeof MEDIA)[number];

/** The tokens that encode one medium. They are included in the counts of the same names in `Usage`. */
export type MediaTokens = Pick<Usage, 'inputTokens' | 'cacheReadTokens' | 'outputTokens'>;

/** Billing units other than tokens. */
export type SoldUnit = 'character' | 'audioMs' | 'image' | 'videoSecond';

/** An amount of a non-token billing unit. */
export type Sold = {
  readonly unit: SoldUnit;
  readonly count: number;
  /** The size or quality, if the price may depend on it: `1280x720`, `4k`, `hd 1024x1024`. */
  readonly variant?: string | undefined;
};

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
  /** The portion of `cacheWriteTokens` that is cached for an hour or longer. */
  readonly hourCacheWriteTokens?: number | undefined;
  /** The tokens that are not text, by medium. */
  readonly media?: { readonly [Name in Medium]?: MediaTokens | undefined } | undefined;
  /** Usage that is billed in non-token units, in addition to the tokens. */
  readonly sold?: Sold | undefined;
  /** The tokens of a second model, which generated images for a tool. They are not included in the counts above. */
  readonly imageTool?: Usage | undefined;
  /** Web searches that the provider ran and bills per search. */
  readonly webSearches?: number | undefined;
  /** Queries to Google Maps that the provider ran and bills per query. */
  readonly mapsSearches?: number | undefined;
  /** File searches that the provider ran and bills per search. */
  readonly fileSearches?: number | undefined;
  /** The cost reported in the response, in integer micro-dollars. Only trusted for some providers. */
  readonly reportedMicros?: number | undefined;
  /** The id of the response, by which a later call can continue from it. */
  readonly id?: string | undefined;
  /** The model that served the call, as the response names it. */
  readonly model?: string | undefined;
  /**
   * The service tier that served the call, in lower case: `flex`, `priority`, `batch`, `fast`, `ultrafast`, `optimized`,
   * or any other that the response names. Undefined for the standard tier.
   */
  readonly tier?: string | undefined;
  /** Whether the call was processed within one region, for which the provider bills a surcharge. */
  readonly isRegional?: boolean | undefined;
  /**
   * Set if the server reports each choice separately, and the counts are sums. With `some`, reports are missing: the
   * input is extrapolated, and the output is too low.
   */
  readonly summedChoices?: 'all' | 'some' | undefined;
  /**
   * Set if the counts above are not billed as a single prompt: either the provider ran several prompts (compaction, an
   * advisor, a fallback), or some tokens are free (a model's refusal, retrieved search results). Lists each billed
   * prompt with its model, starting with the one that produced the response. The parts are priced separately, instead
   * of the counts. Free tokens belong to no part, so the list may be empty.
   */
  readonly parts?: readonly Usage[] | undefined;
};
