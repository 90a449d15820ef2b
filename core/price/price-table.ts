// What tokens cost: a table of prices by model.
//
// Prices are decimal strings in USD per million tokens, which is the same number as micro-dollars per token. They are
// kept as whole micro-dollars per million tokens, so that a cost is a whole number divided once, at the end.

import type { Medium, SoldUnit } from '../call/usage.ts';
import { bedrockNames } from './bedrock-names.ts';

/** The price of one model. Whole micro-dollars per million tokens. */
export type Price = {
  readonly inputMicrosPerMTok: number;
  readonly cachedInputMicrosPerMTok: number;
  readonly cacheWriteMicrosPerMTok: number;
  /** The price of writing to a cache that lasts an hour. */
  readonly hourCacheWriteMicrosPerMTok: number;
  readonly outputMicrosPerMTok: number;
  /** The prices for the whole call if its prompt is long. Cache prices scale with the input price. */
  readonly longContext: LongContextPrice | undefined;
  /** The input price in each non-standard service tier. All other prices scale with it. */
  readonly tierInputMicrosPerMTok: ReadonlyMap<string, number>;
  /** What is added to the price of tokens that are processed in one region. */
  readonly regionalSurchargePercent: number;
  /** Whole micro-dollars for one search. */
  readonly webSearchMicros: number;
  readonly fileSearchMicros: number;
  /** The media whose tokens do not cost the same as text. Absent if there are none. */
  readonly media?: { readonly [Name in Medium]?: MediumPrice };
  /**
   * Whole micro-dollars for a million characters, an hour of audio, an image or a second of video, by variant. Absent
   * if only tokens are sold.
   */
  readonly unitMicros?: { readonly [Unit in SoldUnit]?: ReadonlyMap<string, number> };
  /** The model is sold by the unit alone. Its token prices are 0, and do not say what a token costs. */
  readonly isWithoutTokens?: true;
  /** The most tokens of one response; undefined if not stated. */
  readonly maxOutputTokens: number | undefined;
  /** The most tokens of one prompt, cached or not; undefined if not stated. */
  readonly maxInputTokens: number | undefined;
};

/** The prices of the tokens of one medium. Tier, region and long context scale them as they scale text. */
export type MediumPrice = Pick<
  Price,
  'inputMicrosPerMTok' | 'cachedInputMicrosPerMTok' | 'outputMicrosPerMTok'
>;

/** In `unitMicros`, stands for every variant that is not listed. */
export const ANY_VARIANT = '*';

export type LongContextPrice = {
  /** The threshold of a long prompt, counting cached and uncached input. */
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
  /** The table that this one adds to, used for models that are not listed here. */
  readonly extended: PriceTable | undefined;
};

/** What providers append to a name for the same model at the same price: a date, a release, or `latest`. */
const DATED = /[-@](?:latest|\d{4}-\d{2}-\d{2}|\d{2}-\d{4}|\d{2}-\d{2}|\d{8}|\d{4}|\d{3})$/;

/**
 * The price of a model as callers write it: its own entry, else the entry of the name without date
 * (`gpt-4o-2024-11-20` -> `gpt-4o`), else the longest entry ending in `*` that the name begins with, else an entry of
 * `bedrockNames`, else the same in the table that is extended.
 * Undefined for any other model: see `createSimilarPrices`.
 */
export function priceOf(table: PriceTable, model: string): Price | undefined {
  const exact = table.models.get(model) ?? table.models.get(model.replace(DATED, ''));
  if (exact !== undefined) return exact;
  const prefixed = table.prefixes.find(([prefix]) => model.startsWith(prefix))?.[1];
  const [onBedrock] = bedrockNames(model).flatMap((name) => table.models.get(name) ?? []);
  return prefixed ?? onBedrock ?? (table.extended && priceOf(table.extended, model));
}
