// The price of a published model at a given time, supplemented with overlay data.

import { MICROS_PER_USD } from '../../call/unit.ts';
import { MEDIA, type Medium, type SoldUnit } from '../../call/usage.ts';
import { DAY_MS } from '../../common/time-units.ts';
import {
  ANY_VARIANT,
  type Factors,
  type MediumRates,
  type Price,
  type Rates,
  scaleRates,
  scaleTier,
  type TierPrice,
} from '../price.ts';
import {
  type Constraint,
  conditionalPrices,
  type PublishedAmount,
  type PublishedModel,
  type PublishedPrices,
} from './published.ts';

/**
 * Supplementary data about a model. Each field is used only if the published data lacks it. Most fields are
 * multipliers, so that they follow price changes.
 */
export type ModelFacts = {
  readonly maxInputTokens?: number;
  readonly maxOutputTokens?: number;
  readonly regionalSurchargePercent?: number;
  readonly prices?: PublishedPrices;
  /** A multiplier on the cache write price. */
  readonly hourCacheWriteFactor?: number;
  readonly tiers?: Readonly<Record<string, Factors>>;
  readonly longContext?: { readonly aboveInputTokens: number; readonly factors: Factors };
  /** Multipliers on the standard long-context rates, for published tiers that have no such rates. */
  readonly longContextTiers?: Readonly<Record<string, Factors>>;
  /**
   * The days of the week (UTC; Monday is 1) on which no daily time range starts. The published schema cannot say this.
   */
  readonly offPeakDays?: readonly number[];
  /** Multipliers on all token prices, keyed by Amazon Bedrock profile prefix. */
  readonly geographies?: Readonly<Record<string, number>>;
  /** The USD price per image, by variant. The key `*` matches any variant. */
  readonly perImage?: Readonly<Record<string, number>>;
  readonly perVideoSecond?: Readonly<Record<string, number>>;
};

/** A model in a price list, as looked up by one of its names. `geography` is a key of `facts.geographies`. */
export type Listing = {
  readonly model: PublishedModel;
  readonly facts: ModelFacts;
  readonly geography?: string | undefined;
};

/**
 * The recognized price keys. These include the keys that Flyball charges for, and the keys for units that it cannot
 * meter.
 */
export const PRICE_KEYS: ReadonlySet<string> = new Set([
  ...['input', 'output', 'output_reasoning', 'cache_read', 'cache_write', 'cache_write_1h'].map(
    (kind) => `${kind}_mtok`,
  ),
  ...MEDIA.flatMap((medium) => [
    `input_${medium}_mtok`,
    `cache_${medium}_read_mtok`,
    `output_${medium}_mtok`,
  ]),
  ...[
    'web_searches_kcount',
    'maps_searches_kcount',
    'storage_searches_kcount',
    'input_mchars',
    'audio_hours',
  ],
  ...['input_audio_hours', 'input_document_kpages', 'input_annotated_document_kpages'],
  ...['input_text_messages_kcount', 'requests_kcount'],
]);

/** The keys of `when` that name a service tier. */
const TIER_KEYS = ['service_tier', 'processing', 'speed'];

/**
 * A reasoning price below this fraction of the output price is ignored as an error. This is checked on use, because a
 * 0.4 control plane passes that price on without checking it.
 */
const MIN_REASONING_FRACTION = 0.1;

/** The model's price at `wallMs`. Undefined if it is billed only in units that Flyball cannot meter, such as pages. */
export function listedPrice({ model, facts, geography = '' }: Listing, wallMs: number): Price | undefined {
  const periods = conditionalPrices(model);
  const own =
    (periods.findLast(({ constraint }) => isSatisfied(constraint, facts, wallMs)) ?? periods[0])?.prices ??
    {};
  const prices = { ...facts.prices, ...own };
  const unitMicros = unitsOf(prices, facts);
  const hasTokens = own.input_mtok !== undefined || own.output_mtok !== undefined;
  if (!hasTokens && unitMicros === undefined && Object.keys(own).length > 0) return undefined;
  const factor = facts.geographies?.[geography] ?? 1;
  const toTier = (changed: PublishedPrices): TierPrice =>
    scaleTier(tierOf({ ...prices, ...changed }, facts), [factor, factor, factor]);
  const standard = toTier({});
  const toVariant = (name: string, changed: PublishedPrices): TierPrice => {
    const tier = toTier(changed);
    const factors = new Map(Object.entries(facts.longContextTiers ?? {})).get(name);
    if (factors === undefined || typeof changed.input_mtok !== 'number') return tier;
    return { ...tier, longContext: scaleTier(standard, factors).longContext };
  };
  const search = (key: string): number => Math.round(toMicros(prices[key] ?? 0, 0) / 1_000);
  return {
    ...standard,
    tiers: new Map([
      ...Object.entries(facts.tiers ?? {}).map(
        ([name, factors]) => [name, scaleTier(standard, factors)] as const,
      ),
      ...[...variantsOf(model, facts, wallMs)].map(
        ([name, changed]) => [name, toVariant(name, changed)] as const,
      ),
    ]),
    regionalSurchargePercent: facts.regionalSurchargePercent ?? 0,
    webSearchMicros: search('web_searches_kcount'),
    mapsSearchMicros: search('maps_searches_kcount') || search('web_searches_kcount'),
    fileSearchMicros: search('storage_searches_kcount'),
    maxOutputTokens: facts.maxOutputTokens,
    maxInputTokens: facts.maxInputTokens ?? model.context_window,
    ...(unitMicros && { unitMicros }),
    ...(unitMicros && !hasTokens && { isWithoutTokens: true }),
  };
}

/**
 * Returns the times at which a model's price may change. These are the start dates of its prices, plus any daily price
 * changes near `wallMs`.
 */
export function changesOf({ model, facts }: Listing, wallMs: number): readonly number[] {
  const todayMs = wallMs - timeOfDay(wallMs);
  return [...conditionalPrices(model), ...(model.price_variants ?? [])].flatMap(({ constraint }) => {
    if (constraint === undefined) return [];
    if ('start_date' in constraint) return [Date.parse(constraint.start_date)];
    const { startMs, lengthMs } = toRange(constraint);
    const reach = 1 + (facts.offPeakDays?.length ?? 0);
    return Array.from({ length: 2 * reach + 1 }, (_, day) => todayMs + (day - reach) * DAY_MS + startMs)
      .filter((fromMs) => !isOffPeakDay(facts, fromMs))
      .flatMap((fromMs) => [fromMs, fromMs + lengthMs]);
  });
}

/** Milliseconds since midnight in UTC. A time without a zone is in UTC. NaN if it is invalid. */
export function parseTime(time: string): number {
  return timeOfDay(Date.parse(`1970-01-01T${time}${/[Z+-]/.test(time) ? '' : 'Z'}`));
}

function timeOfDay(wallMs: number): number {
  return ((wallMs % DAY_MS) + DAY_MS) % DAY_MS;
}

function isSatisfied(constraint: Constraint | undefined, facts: ModelFacts, wallMs: number): boolean {
  if (constraint === undefined) return true;
  if ('start_date' in constraint) return wallMs >= Date.parse(constraint.start_date);
  const { startMs, lengthMs } = toRange(constraint);
  return timeOfDay(wallMs - startMs) < lengthMs && !isOffPeakDay(facts, wallMs - startMs);
}

/** A daily time range, which may span midnight. */
function toRange(times: Extract<Constraint, { start_time: string }>): { startMs: number; lengthMs: number } {
  const startMs = parseTime(times.start_time);
  return { startMs, lengthMs: timeOfDay(parseTime(times.end_time) - startMs) };
}

function isOffPeakDay({ offPeakDays = [] }: ModelFacts, wallMs: number): boolean {
  return offPeakDays.includes(new Date(wallMs).getUTCDay() || 7);
}

/** The prices that differ from the standard ones, keyed by tier. */
function variantsOf(
  model: PublishedModel,
  facts: ModelFacts,
  wallMs: number,
): ReadonlyMap<string, PublishedPrices> {
  const tiers = new Map<string, PublishedPrices>();
  for (const { when, constraint, prices } of model.price_variants ?? []) {
    const [[key = '', tier = ''] = [], ...others] = Object.entries(when);
    if (
      others.length === 0 &&
      TIER_KEYS.includes(key) &&
      tier !== 'default' &&
      isSatisfied(constraint, facts, wallMs)
    )
      tiers.set(tier, { ...prices, ...tiers.get(tier) });
  }
  return tiers;
}

function tierOf(prices: PublishedPrices, facts: ModelFacts): TierPrice {
  const rates = ratesOf(prices, facts, 0);
  const starts = Object.values(prices).flatMap((amount) =>
    typeof amount === 'number' ? [] : amount.tiers.map(({ start }) => start),
  );
  if (starts.length === 0 && facts.longContext !== undefined) {
    const { aboveInputTokens, factors } = facts.longContext;
    return { ...rates, longContext: [{ ...scaleRates(rates, factors), aboveInputTokens }] };
  }
  const longContext = [...new Set(starts)]
    .sort((a, b) => a - b)
    .map((start) => ({ ...ratesOf(prices, facts, start + 1), aboveInputTokens: start }));
  return { ...rates, longContext };
}

/**
 * Returns the rates for a call with `inputTokens` of input. If a token type has no price, the price of the more general
 * type is used.
 */
function ratesOf(prices: PublishedPrices, facts: ModelFacts, inputTokens: number): Rates {
  const rate = (key: string): number | undefined => {
    const amount = prices[`${key}_mtok`];
    return amount === undefined ? undefined : toMicros(amount, inputTokens);
  };
  const input = rate('input') ?? 0;
  const cacheWrite = rate('cache_write') ?? input;
  const text = {
    inputMicrosPerMTok: input,
    cachedInputMicrosPerMTok: rate('cache_read') ?? input,
    outputMicrosPerMTok: rate('output') ?? 0,
    cacheWriteMicrosPerMTok: cacheWrite,
    hourCacheWriteMicrosPerMTok:
      rate('cache_write_1h') ?? Math.round(cacheWrite * (facts.hourCacheWriteFactor ?? 1)),
  };
  const reasoning = rate('output_reasoning') ?? 0;
  const hasOwnRate = reasoning > text.outputMicrosPerMTok * MIN_REASONING_FRACTION;
  return withMedia(hasOwnRate ? { ...text, reasoningMicrosPerMTok: reasoning } : text, rate);
}

function withMedia(text: Rates, rate: (key: string) => number | undefined): Rates {
  const media: { [Name in Medium]?: MediumRates } = {};
  for (const name of MEDIA) {
    const [own, cached, output] = [`input_${name}`, `cache_${name}_read`, `output_${name}`].map(rate);
    if ((own ?? cached ?? output) === undefined) continue;
    media[name] = {
      inputMicrosPerMTok: own ?? text.inputMicrosPerMTok,
      cachedInputMicrosPerMTok: cached ?? own ?? text.cachedInputMicrosPerMTok,
      outputMicrosPerMTok: output ?? text.outputMicrosPerMTok,
    };
  }
  return Object.keys(media).length === 0 ? text : { ...text, media };
}

function unitsOf(prices: PublishedPrices, { perImage, perVideoSecond }: ModelFacts): Price['unitMicros'] {
  const anyVariant = (amount: PublishedAmount | undefined) =>
    amount === undefined ? undefined : { [ANY_VARIANT]: amount };
  const offered: readonly (readonly [SoldUnit, PublishedPrices | undefined])[] = [
    ['character', anyVariant(prices.input_mchars)],
    ['audioMs', anyVariant(prices.audio_hours ?? prices.input_audio_hours)],
    ['image', perImage],
    ['videoSecond', perVideoSecond],
  ];
  const units = offered.flatMap(([unit, variants]) =>
    variants === undefined
      ? []
      : [[unit, new Map(Object.entries(variants).map(([name, usd]) => [name, toMicros(usd, 0)]))] as const],
  );
  return units.length === 0 ? undefined : Object.fromEntries(units);
}

function toMicros(amount: PublishedAmount, inputTokens: number): number {
  if (typeof amount === 'number') return Math.round(amount * MICROS_PER_USD);
  const passed = amount.tiers.filter(({ start }) => inputTokens > start).sort((a, b) => b.start - a.start);
  return toMicros(passed[0]?.price ?? amount.base, 0);
}
