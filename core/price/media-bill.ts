// What audio, images and video cost: tokens at the price of their medium, and what is sold by the unit.

import { MEDIA, type MediaTokens, type Medium, type Sold, type SoldUnit, type Usage } from '../call/usage.ts';
import { ANY_VARIANT, type MediumPrice, type Price } from './price-table.ts';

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

/** Tokens, and the price of a million of them in the standard tier. */
export type PricedTokens = { readonly tokens: number; readonly microsPerMTok: number };

/**
 * Splits a usage into its text, and the tokens of the media that have their own price. The parts never add up to more
 * than the usage, whatever `media` says.
 */
export function splitMedia(
  price: Price,
  usage: Usage,
): {
  readonly text: Usage;
  readonly input: readonly PricedTokens[];
  readonly output: readonly PricedTokens[];
} {
  const left = { ...usage };
  const input: PricedTokens[] = [];
  const output: PricedTokens[] = [];
  for (const medium of MEDIA) {
    const [counts, rates] = [usage.media?.[medium], price.media?.[medium]];
    if (counts === undefined || rates === undefined) continue;
    const take = (count: keyof MediaTokens, rate: keyof MediumPrice): PricedTokens => {
      const tokens = Math.min(counts[count], left[count]);
      left[count] -= tokens;
      return { tokens, microsPerMTok: rates[rate] };
    };
    input.push(
      take('inputTokens', 'inputMicrosPerMTok'),
      take('cacheReadTokens', 'cachedInputMicrosPerMTok'),
    );
    output.push(take('outputTokens', 'outputMicrosPerMTok'));
  }
  return { text: left, input, output };
}

/**
 * A usage that is only estimated, with its output in the model's most expensive medium. With `hasMediaInput`, so is its
 * input. The same usage if text costs the most.
 */
export function inDearestMedia(price: Price, usage: Usage, hasMediaInput: boolean): Usage {
  if (price.media === undefined) return usage;
  const input = hasMediaInput ? dearestMedium(price, 'inputMicrosPerMTok') : undefined;
  const output = dearestMedium(price, 'outputMicrosPerMTok');
  if (input === undefined && output === undefined) return usage;
  const media: { [Name in Medium]?: MediaTokens | undefined } = { ...usage.media };
  const { inputTokens, cacheReadTokens, outputTokens } = usage;
  if (input !== undefined) media[input] = { inputTokens, cacheReadTokens, outputTokens: 0 };
  if (output !== undefined)
    media[output] = { inputTokens: 0, cacheReadTokens: 0, ...media[output], outputTokens };
  return { ...usage, media };
}

function dearestMedium(price: Price, rate: keyof MediumPrice): Medium | undefined {
  let dearest: Medium | undefined;
  let most = price[rate];
  for (const medium of MEDIA) {
    const micros = price.media?.[medium]?.[rate] ?? 0;
    if (micros > most) [dearest, most] = [medium, micros];
  }
  return dearest;
}
