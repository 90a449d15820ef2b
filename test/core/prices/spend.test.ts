import { expect, test } from 'vitest';
import type { TokenEstimate } from '../../../core/call/token-estimate.ts';
import { scaleTier } from '../../../core/prices/price.ts';
import { spendOf } from '../../../core/prices/spend.ts';
import { PLAIN_PRICE } from './plain-price.ts';

const ESTIMATE: TokenEstimate = {
  learned: { input: 100, cacheReads: 0, output: 20 },
  typical: { input: 100, cacheReads: 0, output: 8 },
  strict: { input: 150, cacheReads: 0, output: 500 },
  known: { input: 10, cacheReads: 0, output: 0 },
  outputBounded: true,
};

test('learned and typical spend use the base input price, strict spend uses the highest price, and known spend uses the lowest', () => {
  expect(spendOf(PLAIN_PRICE, ESTIMATE)).toEqual({
    learned: 100 * 2 + 20 * 10,
    strict: 150 * 3 + 500 * 10,
    knownLearned: 10,
    knownStrict: 10 + 500 * 10,
    typical: 100 * 2 + 8 * 10,
  });
});

test('a guessed output cap does not count towards the known spend', () => {
  expect(spendOf(PLAIN_PRICE, { ...ESTIMATE, outputBounded: false }).knownStrict).toBe(10);
});

test('unusual cache prices never make the strict spend lower, or the known spend higher, than at the base price', () => {
  const odd = {
    ...PLAIN_PRICE,
    cachedInputMicrosPerMTok: 5_000_000,
    cacheWriteMicrosPerMTok: 1_000_000,
    hourCacheWriteMicrosPerMTok: 1_000_000,
  };
  const { strict, knownLearned } = spendOf(odd, ESTIMATE);
  expect(strict).toBe(150 * 2 + 500 * 10);
  expect(knownLearned).toBe(10 * 2);
});

test('strict spend prices input at the one-hour cache write rate', () => {
  const price = { ...PLAIN_PRICE, hourCacheWriteMicrosPerMTok: 4_000_000 };
  expect(spendOf(price, ESTIMATE).strict).toBe(150 * 4 + 500 * 10);
});

test('a prompt estimated to be long uses long-context pricing', () => {
  const step = {
    ...PLAIN_PRICE,
    aboveInputTokens: 99,
    inputMicrosPerMTok: 4_000_000,
    outputMicrosPerMTok: 15_000_000,
  };
  const { learned, knownLearned } = spendOf({ ...PLAIN_PRICE, longContext: [step] }, ESTIMATE);
  expect([learned, knownLearned]).toEqual([100 * 4 + 20 * 15, 10]);
});

test("estimates use the tier's price, but a premium tier counts as known only under a strict limit", () => {
  const price = {
    ...PLAIN_PRICE,
    tiers: new Map([
      ['priority', scaleTier(PLAIN_PRICE, [2, 2, 2])],
      ['flex', scaleTier(PLAIN_PRICE, [0.5, 0.5, 0.5])],
    ]),
  };
  const plain = spendOf(price, ESTIMATE);
  const priority = spendOf(price, ESTIMATE, { tier: 'priority' });
  const twice = { learned: 2 * plain.learned, typical: 2 * plain.typical, strict: 2 * plain.strict };
  expect(priority).toEqual({ ...plain, ...twice, knownStrict: 2 * plain.knownStrict });
  const flex = spendOf(price, ESTIMATE, { tier: 'flex' });
  expect([flex.learned, flex.knownStrict]).toEqual([plain.learned / 2, plain.knownStrict / 2]);
});
