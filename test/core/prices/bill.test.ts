import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Usage } from '../../../core/call/usage.ts';
import { billMicros, costMicros } from '../../../core/prices/bill.ts';
import type { Price } from '../../../core/prices/price.ts';
import { bookOf, priceOf as listed } from '../../prices.ts';
import { PLAIN_PRICE } from './plain-price.ts';

const NONE = { inputTokens: 0, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };

const price: fc.Arbitrary<Price> = fc.record({
  inputMicrosPerMTok: fc.nat(999_999_999_999),
  cachedInputMicrosPerMTok: fc.nat(999_999_999_999),
  cacheWriteMicrosPerMTok: fc.nat(200_000_000),
  hourCacheWriteMicrosPerMTok: fc.nat(200_000_000),
  outputMicrosPerMTok: fc.nat(200_000_000),
  longContext: fc.constant([]),
  mapsSearchMicros: fc.constant(0),
  tiers: fc.constant(new Map()),
  regionalSurchargePercent: fc.constant(0),
  webSearchMicros: fc.nat(100_000),
  fileSearchMicros: fc.nat(100_000),
  maxOutputTokens: fc.constant(undefined),
  maxInputTokens: fc.constant(undefined),
});

const tokens = fc.oneof(
  { weight: 4, arbitrary: fc.nat(1_000_000) },
  { weight: 1, arbitrary: fc.nat(Number.MAX_SAFE_INTEGER) },
);

const usage: fc.Arbitrary<Usage> = fc.record({
  inputTokens: tokens,
  cacheReadTokens: tokens,
  cacheWriteTokens: tokens,
  outputTokens: tokens,
  hourCacheWriteTokens: tokens,
  webSearches: fc.nat(100),
  fileSearches: fc.nat(100),
});

/** The reference model: BigInt throughout. */
function exactMicros(rates: Price, used: Usage): bigint {
  const hour = Math.min(used.hourCacheWriteTokens ?? 0, used.cacheWriteTokens);
  const sum =
    BigInt(used.inputTokens) * BigInt(rates.inputMicrosPerMTok) +
    BigInt(used.cacheReadTokens) * BigInt(rates.cachedInputMicrosPerMTok) +
    BigInt(used.cacheWriteTokens - hour) * BigInt(rates.cacheWriteMicrosPerMTok) +
    BigInt(hour) * BigInt(rates.hourCacheWriteMicrosPerMTok) +
    BigInt(used.outputTokens) * BigInt(rates.outputMicrosPerMTok);
  const searches =
    BigInt(used.webSearches ?? 0) * BigInt(rates.webSearchMicros) +
    BigInt(used.fileSearches ?? 0) * BigInt(rates.fileSearchMicros);
  return searches + sum / 1_000_000n + (sum % 1_000_000n > 0n ? 1n : 0n);
}

describe('costMicros', () => {
  test('is exact for every count and price, and saturates at the maximum safe integer', async () => {
    const most = BigInt(Number.MAX_SAFE_INTEGER);
    await fc.assert(
      fc.property(price, usage, (rates, used) => {
        const exact = exactMicros(rates, used);
        expect(BigInt(costMicros(rates, used))).toBe(exact > most ? most : exact);
      }),
      { numRuns: 2_000 },
    );
  });

  test.each<[string, Partial<Usage>, number]>([
    ['zero usage costs nothing', {}, 0],
    ['one token is rounded up', { inputTokens: 1 }, 2],
    ['a cache read uses the cache read price', { cacheReadTokens: 1_000 }, 1_000],
    ['a cache write uses the cache write price', { cacheWriteTokens: 1_000 }, 3_000],
    ['output uses the output price', { outputTokens: 1_000 }, 10_000],
    ['a tier without its own price uses the standard price', { inputTokens: 1_000, tier: 'scale' }, 2_000],
    [
      'one-hour cache writes are capped at the total cache writes',
      { cacheWriteTokens: 1, hourCacheWriteTokens: 9 },
      3,
    ],
  ])('%s', (_rule, part, micros) => {
    expect(costMicros(PLAIN_PRICE, { ...NONE, ...part })).toBe(micros);
  });

  const dear = {
    inputPerMTok: '2',
    cachedInputPerMTok: '1',
    cacheWritePerMTok: '3',
    outputPerMTok: '10',
    longContext: { aboveInputTokens: 100, inputPerMTok: '4', outputPerMTok: '15' },
    tierInputPerMTok: { priority: '3' },
    regionalSurchargePercent: 10,
    perWebSearch: '0.01',
  };
  const DEAR = listed(bookOf({ dear }), 'dear') as Price;

  test.each<[string, Partial<Usage>, number]>([
    [
      'a prompt at the long-context threshold uses the base price',
      { inputTokens: 60, cacheReadTokens: 40 },
      60 * 2 + 40,
    ],
    [
      'one token above the threshold puts the whole call at the long-context price',
      { inputTokens: 61, cacheReadTokens: 40, outputTokens: 10 },
      61 * 4 + 40 * 2 + 150,
    ],
    [
      'a tier scales every price by the same factor as input',
      { inputTokens: 10, cacheWriteTokens: 10, outputTokens: 10, tier: 'priority' },
      30 + 45 + 150,
    ],
    ['a region adds its surcharge', { inputTokens: 100, isRegional: true }, 220],
    [
      'a regional surcharge does not apply to searches',
      { inputTokens: 100, isRegional: true, webSearches: 2 },
      20_220,
    ],
    [
      'all price modifiers multiply',
      { inputTokens: 200, outputTokens: 10, isRegional: true, tier: 'priority' },
      200 * 6.6 + 247.5 + 0.5,
    ],
  ])('%s', (_rule, part, micros) => {
    expect(costMicros(DEAR, { ...NONE, ...part })).toBe(micros);
  });

  test('rounds up by at most one micro-dollar per call, and never rounds down', async () => {
    const rates = { ...PLAIN_PRICE, inputMicrosPerMTok: 150_000 };
    const cost = (inputTokens: number): number => costMicros(rates, { ...NONE, inputTokens });
    await fc.assert(
      fc.property(fc.array(fc.nat(100_000), { minLength: 1, maxLength: 20 }), (inputs) => {
        const apart = inputs.reduce((sum, input) => sum + cost(input), 0);
        const together = cost(inputs.reduce((sum, input) => sum + input, 0));
        expect(apart).toBeGreaterThanOrEqual(together);
        expect(apart).toBeLessThanOrEqual(together + inputs.length);
      }),
    );
  });
});

describe('billMicros', () => {
  const advisor = { ...PLAIN_PRICE, inputMicrosPerMTok: 5_000_000 };
  const priceOf = (served: string | undefined): Price | undefined =>
    new Map([
      ['small', PLAIN_PRICE],
      ['advisor', advisor],
    ]).get(served ?? 'small');
  const parts = [
    { ...NONE, inputTokens: 100 },
    { ...NONE, inputTokens: 10, model: 'advisor' },
  ];

  test('prices each part of a call at the model that served it', () => {
    expect(billMicros({ ...NONE, inputTokens: 110, model: 'small', parts }, priceOf)).toBe(100 * 2 + 10 * 5);
  });

  test('is unknown if any model has no price', () => {
    const unknown = [...parts, { ...NONE, model: 'other' }];
    expect(billMicros({ ...NONE, inputTokens: 110, parts: unknown }, priceOf)).toBeUndefined();
  });
});
