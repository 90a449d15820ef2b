// What a call costs: the tokens and searches that the provider reports, at the price of how they were served.

import { wholeInputTokens } from '../call/counted-tokens.ts';
import type { Usage } from '../call/usage.ts';
import { type PricedTokens, soldMicros, splitMedia } from './media-bill.ts';
import type { Price } from './price-table.ts';

const TOKENS_PER_MTOK = 1_000_000;
const MOST = Number.MAX_SAFE_INTEGER;

/** Whole micro-dollars per million tokens of each kind. */
type Rates = Pick<
  Price,
  | 'inputMicrosPerMTok'
  | 'cachedInputMicrosPerMTok'
  | 'cacheWriteMicrosPerMTok'
  | 'hourCacheWriteMicrosPerMTok'
  | 'outputMicrosPerMTok'
>;

/**
 * The exact cost of a usage in micro-dollars, rounded up once. Whole and at least 0; at most Number.MAX_SAFE_INTEGER,
 * where absurd counts are capped. Tier, region, long context, one-hour caching and searches count as the usage reports
 * them, and so do the tokens of each medium. A tier without its own price costs the same as the standard tier.
 */
export function costMicros(price: Price, usage: Usage): number {
  const rates = ratesOf(price, usage);
  if (usage.media === undefined || price.media === undefined) return sumMicros(price, rates, usage, 0);
  const { text, input, output } = splitMedia(price, usage);
  const media =
    scaledSum(input, rates.inputMicrosPerMTok / price.inputMicrosPerMTok) +
    scaledSum(output, rates.outputMicrosPerMTok / price.outputMicrosPerMTok);
  return sumMicros(price, rates, text, media);
}

/** `scale` is not a number if text is free. */
function scaledSum(parts: readonly PricedTokens[], scale: number): number {
  const factor = Number.isFinite(scale) ? scale : 1;
  return parts.reduce((sum, part) => sum + part.tokens * Math.round(part.microsPerMTok * factor), 0);
}

/** `media` is in millionths of a micro-dollar. */
function sumMicros(price: Price, rates: Rates, usage: Usage, media: number): number {
  const hourWrites = Math.min(usage.hourCacheWriteTokens ?? 0, usage.cacheWriteTokens);
  const sum =
    media +
    usage.inputTokens * rates.inputMicrosPerMTok +
    usage.cacheReadTokens * rates.cachedInputMicrosPerMTok +
    (usage.cacheWriteTokens - hourWrites) * rates.cacheWriteMicrosPerMTok +
    hourWrites * rates.hourCacheWriteMicrosPerMTok +
    usage.outputTokens * rates.outputMicrosPerMTok;
  const searches = searchMicros(price, usage);
  if (sum > MOST) return Math.min(exactMicros(rates, usage, hourWrites, media) + searches, MOST);
  const rest = sum % TOKENS_PER_MTOK;
  return Math.min((sum - rest) / TOKENS_PER_MTOK + (rest > 0 ? 1 : 0) + searches, MOST);
}

function searchMicros(price: Price, { webSearches = 0, fileSearches = 0 }: Usage): number {
  return webSearches * price.webSearchMicros + fileSearches * price.fileSearchMicros;
}

/** The cost of the tokens alone, for sums beyond the exact integers of a double: 9e9 tokens at a dollar per million. */
function exactMicros(rates: Rates, usage: Usage, hourWrites: number, media: number): number {
  const scale = BigInt(TOKENS_PER_MTOK);
  const sum =
    BigInt(media) +
    BigInt(usage.inputTokens) * BigInt(rates.inputMicrosPerMTok) +
    BigInt(usage.cacheReadTokens) * BigInt(rates.cachedInputMicrosPerMTok) +
    BigInt(usage.cacheWriteTokens - hourWrites) * BigInt(rates.cacheWriteMicrosPerMTok) +
    BigInt(hourWrites) * BigInt(rates.hourCacheWriteMicrosPerMTok) +
    BigInt(usage.outputTokens) * BigInt(rates.outputMicrosPerMTok);
  return Number((sum + scale - 1n) / scale);
}

/**
 * Like `costMicros`, for a call that the provider may have run in several parts, each priced by the model that served
 * it, and for what it sold by the unit. `priceOf` gets that model's name from the response. Undefined if a price is
 * missing.
 */
export function billMicros(
  usage: Usage,
  priceOf: (served: string | undefined) => Price | undefined,
): number | undefined {
  const price = priceOf(usage.model);
  if (price === undefined) return undefined;
  if (usage.sold !== undefined) {
    const sold = soldMicros(price, usage.sold);
    return sold === undefined ? undefined : Math.min(sold + costMicros(price, usage), MOST);
  }
  if (price.isWithoutTokens) return undefined;
  if (usage.parts === undefined) return costMicros(price, usage);
  let sum = searchMicros(price, usage);
  for (const part of usage.parts) {
    const served = priceOf(part.model ?? usage.model);
    if (served === undefined) return undefined;
    sum += costMicros(served, { ...part, tier: usage.tier, isRegional: usage.isRegional });
  }
  return sum;
}

function ratesOf(price: Price, usage: Usage): Rates {
  const { longContext } = price;
  const tierInput = usage.tier === undefined ? undefined : price.tierInputMicrosPerMTok.get(usage.tier);
  const surcharge = usage.isRegional ? price.regionalSurchargePercent : 0;
  const long =
    longContext !== undefined && wholeInputTokens(usage) > longContext.aboveInputTokens
      ? longContext
      : undefined;
  if (tierInput === undefined && surcharge === 0 && long === undefined) return price;
  const plainInput = price.inputMicrosPerMTok;
  const service = ((tierInput ?? plainInput) / plainInput) * (1 + surcharge / 100);
  const input = service * ((long?.inputMicrosPerMTok ?? plainInput) / plainInput);
  return {
    inputMicrosPerMTok: Math.round(plainInput * input),
    cachedInputMicrosPerMTok: Math.round(price.cachedInputMicrosPerMTok * input),
    cacheWriteMicrosPerMTok: Math.round(price.cacheWriteMicrosPerMTok * input),
    hourCacheWriteMicrosPerMTok: Math.round(price.hourCacheWriteMicrosPerMTok * input),
    outputMicrosPerMTok: Math.round((long?.outputMicrosPerMTok ?? price.outputMicrosPerMTok) * service),
  };
}
