// Writes a price with the fields of a price file, so that `--prices` can read it again.

import { MEDIA } from '../../core/call/usage.ts';
import { toUsd } from '../../core/call/usd.ts';
import { ANY_VARIANT, type MediumRates, type Price } from '../../core/price/price.ts';

/**
 * Amounts are decimal strings in USD. What a model does not have is left out. A price file has only the input price
 * of a tier, and one step of long context.
 */
export function toPriceJson(price: Price): object {
  const { unitMicros, maxInputTokens, maxOutputTokens } = price;
  return {
    ...(!price.isWithoutTokens && tokenPrices(price)),
    perMCharacters: unitPrice(unitMicros?.character),
    perAudioHour: unitPrice(unitMicros?.audioMs),
    perImage: unitPrice(unitMicros?.image),
    perVideoSecond: unitPrice(unitMicros?.videoSecond),
    maxInputTokens,
    maxOutputTokens,
  };
}

function tokenPrices(price: Price): object {
  const { media, webSearchMicros, fileSearchMicros } = price;
  const [longContext] = price.longContext;
  const tiers = new Map([...price.tiers].map(([name, tier]) => [name, tier.inputMicrosPerMTok]));
  return {
    ...basicPrices(price),
    cacheWritePerMTok: toUsd(price.cacheWriteMicrosPerMTok),
    hourCacheWritePerMTok: toUsd(price.hourCacheWriteMicrosPerMTok),
    longContext: longContext && {
      aboveInputTokens: longContext.aboveInputTokens,
      inputPerMTok: toUsd(longContext.inputMicrosPerMTok),
      outputPerMTok: toUsd(longContext.outputMicrosPerMTok),
    },
    tierInputPerMTok: tiers.size === 0 ? undefined : toUsdByName(tiers),
    regionalSurchargePercent: price.regionalSurchargePercent || undefined,
    perWebSearch: webSearchMicros === 0 ? undefined : toUsd(webSearchMicros),
    perFileSearch: fileSearchMicros === 0 ? undefined : toUsd(fileSearchMicros),
    ...Object.fromEntries(MEDIA.map((name) => [name, media?.[name] && basicPrices(media[name])])),
  };
}

function basicPrices(price: MediumRates): object {
  return {
    inputPerMTok: toUsd(price.inputMicrosPerMTok),
    cachedInputPerMTok: toUsd(price.cachedInputMicrosPerMTok),
    outputPerMTok: toUsd(price.outputMicrosPerMTok),
  };
}

function unitPrice(variants: ReadonlyMap<string, number> | undefined): string | object | undefined {
  const only = variants?.size === 1 ? variants.get(ANY_VARIANT) : undefined;
  return only === undefined ? variants && toUsdByName(variants) : toUsd(only);
}

function toUsdByName(micros: ReadonlyMap<string, number>): object {
  return Object.fromEntries([...micros].map(([name, amount]) => [name, toUsd(amount)]));
}
