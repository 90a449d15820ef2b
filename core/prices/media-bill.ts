// Computes the cost of audio, images and video, billed by media tokens or per unit.

import { MEDIA, type MediaTokens, type Medium, type Sold, type SoldUnit, type Usage } from '../call/usage.ts';
import { ANY_VARIANT, type MediumRates, type Price, type Rates } from './price.ts';

/** The units that one price buys: a million characters, an hour of audio, an image, a second of video. */
const UNITS_PER_PRICE: Readonly<Record<SoldUnit, number>> = {
  character: 1_000_000,
  audioMs: 3_600_000,
  image: 1,
  videoSecond: 1,
};

/** The cost in micro-dollars, rounded up. Undefined if the model has no price for this unit and variant. */
export function soldMicros(price: Price, { unit, count, variant = ANY_VARIANT }: Sold): number | undefined {
  const variants = price.unitMicros?.[unit];
  const micros = variants?.get(variant) ?? variants?.get(ANY_VARIANT);
  return micros === undefined ? undefined : Math.ceil((count * micros) / UNITS_PER_PRICE[unit]);
}

/**
 * Splits a usage into its text, and the cost of the media that have their own price, in millionths of a micro-dollar.
 * The parts never add up to more tokens than the usage has, whatever its `media` say.
 */
export function splitMedia(rates: Rates, usage: Usage): { readonly text: Usage; readonly media: number } {
  const text = { ...usage };
  let media = 0;
  for (const medium of MEDIA) {
    const [counts, own] = [usage.media?.[medium], rates.media?.[medium]];
    if (counts === undefined || own === undefined) continue;
    const take = (count: keyof MediaTokens): number => {
      const tokens = Math.min(counts[count], text[count]);
      text[count] -= tokens;
      return tokens;
    };
    media +=
      take('inputTokens') * own.inputMicrosPerMTok +
      take('cacheReadTokens') * own.cachedInputMicrosPerMTok +
      take('outputTokens') * own.outputMicrosPerMTok;
  }
  return { text, media };
}

/**
 * Attributes the output of an estimated usage to the model's most expensive medium, and the input too if
 * `hasMediaInput`. Returns it unchanged if text is the most expensive.
 */
export function inCostliestMedia(price: Price, usage: Usage, hasMediaInput: boolean): Usage {
  if (price.media === undefined) return usage;
  const input = hasMediaInput ? costliestMedium(price, 'inputMicrosPerMTok') : undefined;
  const output = costliestMedium(price, 'outputMicrosPerMTok');
  if (input === undefined && output === undefined) return usage;
  const media: { [Name in Medium]?: MediaTokens | undefined } = { ...usage.media };
  const { inputTokens, cacheReadTokens, outputTokens } = usage;
  if (input !== undefined) media[input] = { inputTokens, cacheReadTokens, outputTokens: 0 };
  if (output !== undefined)
    media[output] = { inputTokens: 0, cacheReadTokens: 0, ...media[output], outputTokens };
  return { ...usage, media };
}

function costliestMedium(price: Price, rate: keyof MediumRates): Medium | undefined {
  let costliest: Medium | undefined;
  let most = price[rate];
  for (const medium of MEDIA) {
    const micros = price.media?.[medium]?.[rate] ?? 0;
    if (micros > most) [costliest, most] = [medium, micros];
  }
  return costliest;
}
