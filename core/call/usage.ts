// The actual usage of a finished model call, as reported by the provider.

/** The non-text media types that tokens can encode. */
export const MEDIA = ['audio', 'image', 'video'] as const;
export type Medium = (typeof MEDIA)[number];

/** The token counts for one media type. They are also included in the `Usage` fields with the same names. */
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
 * The token counts of one call, and the other facts that determine its price. If the provider reported no usage, the
 * value is `undefined` rather than all zeros. An optional field is absent if the response does not report it.
 */
export type Usage = {
  /** Input tokens, excluding cache reads and cache writes. */
  readonly inputTokens: number;
  readonly cacheReadTokens: number;
  readonly cacheWriteTokens: number;
  /** Output tokens, reasoning included. */
  readonly outputTokens: number;
  /** The portion of `outputTokens` that is reasoning, which some models bill at another rate. */
  readonly reasoningTokens?: number | undefined;
  /** The portion of `cacheWriteTokens` that is cached for an hour or longer. */
  readonly hourCacheWriteTokens?: number | undefined;
  /** Set if the stream first reported its cache reads as uncached input, as those of Kimi and Qwen do. */
  readonly isCacheReportedLate?: true;
  /** The tokens that are not text, by medium. */
  readonly media?: { readonly [Name in Medium]?: MediaTokens | undefined } | undefined;
  /** Usage that is billed in non-token units, in addition to the tokens. */
  readonly sold?: Sold | undefined;
  /** The usage of a second model that generated images for a tool. Its tokens are not included in the counts above. */
  readonly imageTool?: Usage | undefined;
  /** Web searches that the provider ran and bills per search. */
  readonly webSearches?: number | undefined;
  /** Queries to Google Maps that the provider ran and bills per query. */
  readonly mapsSearches?: number | undefined;
  /** File searches that the provider ran and bills per search. */
  readonly fileSearches?: number | undefined;
  /** The cost reported in the response, in integer micro-dollars. Only trusted for some providers. */
  readonly reportedMicros?: number | undefined;
  /** The response id. A later call can use it to continue from this response. */
  readonly id?: string | undefined;
  /** The model that served the call, as reported in the response. */
  readonly model?: string | undefined;
  /**
   * The service tier that served the call, in lower case: `flex`, `priority`, `batch`, `fast`, `ultrafast`, `optimized`,
   * or any other that the response names. Undefined for the standard tier.
   */
  readonly tier?: string | undefined;
  /** Whether the call was processed within one region, for which the provider bills a surcharge. */
  readonly isRegional?: boolean | undefined;
  /**
   * Set if the server reports usage separately for each choice, so that the counts are sums. `some` means that reports
   * are missing for some choices. In that case the input is extrapolated and the output is undercounted.
   */
  readonly summedChoices?: 'all' | 'some' | undefined;
  /**
   * The individually billed prompts, each with its model. The prompt that produced the response comes first. When this
   * is set, the parts are priced instead of the counts above.
   *
   * It is set in two cases: the provider ran several prompts (compaction, an advisor, a fallback), or some tokens are
   * free (a model's refusal, retrieved search results). Free tokens belong to no part, so the list may be empty.
   */
  readonly parts?: readonly Usage[] | undefined;
};
