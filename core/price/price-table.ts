// What tokens cost: a table of prices by model.
//
// Prices are decimal strings in USD per million tokens, which is the same number as micro-dollars per token. They are
// kept as whole micro-dollars per million tokens, so that a cost is a whole number divided once, at the end.

/** The price of one model. Whole micro-dollars per million tokens. */
export type Price = {
  readonly inputMicrosPerMTok: number;
  readonly cachedInputMicrosPerMTok: number;
  readonly cacheWriteMicrosPerMTok: number;
  /** Of what the cache keeps for an hour. */
  readonly hourCacheWriteMicrosPerMTok: number;
  readonly outputMicrosPerMTok: number;
  /** What a call with a longer prompt costs, all of it; caches in proportion to the input. */
  readonly longContext: LongContextPrice | undefined;
  /** What input costs in other service tiers than the standard one; all else in proportion. */
  readonly tierInputMicrosPerMTok: ReadonlyMap<string, number>;
  /** What is added to the price of tokens that are processed in one region. */
  readonly regionalSurchargePercent: number;
  /** Whole micro-dollars for one search. */
  readonly webSearchMicros: number;
  readonly fileSearchMicros: number;
  /** The most that one answer can have; undefined when not stated. */
  readonly maxOutputTokens: number | undefined;
  /** The same of one prompt, cached or not. */
  readonly maxInputTokens: number | undefined;
};

export type LongContextPrice = {
  /** Input of every kind, cached or not. */
  readonly aboveInputTokens: number;
  readonly inputMicrosPerMTok: number;
  readonly outputMicrosPerMTok: number;
};

/** Prices by model name. Made by `parsePriceTable`. */
export type PriceTable = {
  /** The day on which the prices were true, YYYY-MM-DD. */
  readonly date: string;
  readonly models: ReadonlyMap<string, Price>;
  /** The names that ended in `*`, without it, the longest first. */
  readonly prefixes: readonly (readonly [prefix: string, price: Price])[];
  /** The table that this one adds to: it is asked for what is not here. */
  readonly extended: PriceTable | undefined;
};

/** What providers append to a name for the same model at the same price: a date, a release, or `latest`. */
const DATED = /[-@](?:latest|\d{4}-\d{2}-\d{2}|\d{2}-\d{4}|\d{2}-\d{2}|\d{8}|\d{4}|\d{3})$/;

/**
 * The price of a model as callers write it: its own entry, else the entry of the name without date
 * (`gpt-4o-2024-11-20` -> `gpt-4o`), else the longest entry ending in `*` that the name begins with, else the same in the
 * table that is extended. Undefined for any other model: see `createSimilarPrices`.
 */
export function priceOf(table: PriceTable, model: string): Price | undefined {
  const exact = table.models.get(model) ?? table.models.get(model.replace(DATED, ''));
  if (exact !== undefined) return exact;
  const prefixed = table.prefixes.find(([prefix]) => model.startsWith(prefix))?.[1];
  return prefixed ?? (table.extended && priceOf(table.extended, model));
}
