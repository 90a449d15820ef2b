import { FREE, type Price } from '../../../core/prices/price.ts';

/** Dollars per million tokens: input 2, cache read 1, cache write 3, output 10. There are no surcharges. */
export const PLAIN_PRICE: Price = {
  ...FREE,
  inputMicrosPerMTok: 2_000_000,
  cachedInputMicrosPerMTok: 1_000_000,
  cacheWriteMicrosPerMTok: 3_000_000,
  hourCacheWriteMicrosPerMTok: 3_000_000,
  outputMicrosPerMTok: 10_000_000,
};
