import { expect, test } from 'vitest';
import { costMicros } from '../../../core/prices/bill.ts';
import { CATALOG_PRICES } from '../../../core/prices/list/catalog-data.ts';
import { listedPrice } from '../../../core/prices/list/listed-price.ts';
import { checkAgainstPrevious } from '../../../core/prices/list/plausible.ts';
import type { PublishedPrices } from '../../../core/prices/list/published.ts';
import { FREE } from '../../../core/prices/price.ts';
import { NO_TOKENS } from '../../../core/prices/quote.ts';
import { spendOf, strictPriceOf, strictUsageOf } from '../../../core/prices/spend.ts';
import { bookOf, priceOf, TODAY_MS } from '../../prices.ts';

const listingOf = (prices: PublishedPrices) => ({
  model: { id: 'm', match: { equals: 'm' }, prices: { input_mtok: 1, output_mtok: 2, ...prices } },
  facts: { tiers: { priority: [2, 2, 2] as const } },
});
const priceWith = (prices: PublishedPrices) => listedPrice(listingOf(prices), TODAY_MS) ?? FREE;
const THOUGHT = { ...NO_TOKENS, outputTokens: 1_000, reasoningTokens: 900 };

test.each([
  // Alibaba's price table has one output price for the thinking mode, which covers the reasoning and the rest.
  ['alibaba', 'qwen-plus', 0, 1_000 * 4],
  ['alibaba', 'qwen-plus', 300_000, 300_000 * 1.2 + 1_000 * 12],
  ['perplexity', 'sonar-deep-research', 0, 900 * 3 + 100 * 8],
  // models.dev has a reasoning price of 0 for this model.
  ['kilo', 'kilo-auto/frontier', 0, 1_000 * 25],
])(
  '%s charges the reasoning of %s at its own price, after %i input tokens',
  (seller, model, inputTokens, micros) => {
    expect(costMicros(priceOf(bookOf(), model, seller) ?? FREE, { ...THOUGHT, inputTokens })).toBe(micros);
  },
);

test('a response without reasoning is not charged the price of the thinking mode', () => {
  expect(costMicros(priceWith({ output_reasoning_mtok: 6 }), { ...THOUGHT, reasoningTokens: 0 })).toBe(2_000);
});

// If this fails, check whether the new model's reasoning price covers its entire output.
test('in the catalog, only Qwen and Sonar have a price for reasoning', () => {
  const names = Object.values(CATALOG_PRICES)
    .flatMap((prices) => Object.entries((prices as { additions: object }).additions))
    .flatMap(([name, [prices]]) => ('output_reasoning_mtok' in prices ? name : []));
  expect(new Set(names.map((name) => /qwen|sonar/.exec(name)?.[0] ?? name))).toEqual(
    new Set(['qwen', 'sonar']),
  );
});

test.each([
  ['follows the tier', { tier: 'priority' }, 900 * 2 + 100 * 4],
  ['is at most the output', { reasoningTokens: 5_000 }, 1_000],
  ['is exact for huge counts', { outputTokens: 1e12 + 1, reasoningTokens: 1e12 }, 1e12 + 2],
])('the cost of reasoning %s', (_, usage, micros) => {
  expect(costMicros(priceWith({ output_reasoning_mtok: 1 }), { ...THOUGHT, ...usage })).toBe(micros);
});

test.each<[PublishedPrices, number]>([
  [{ output_reasoning_mtok: 6 }, 6],
  [{ output_reasoning_mtok: 1 }, 2],
  [{ output_reasoning_mtok: 6, output_audio_mtok: 4 }, 6],
  [{ output_reasoning_mtok: 6, output_audio_mtok: 9 }, 9],
])('with %j, output is reserved at the highest rate, %i USD', (prices, usd) => {
  const price = priceWith(prices);
  const tokens = { input: 0, cacheReads: 0, output: 1_000 };
  const estimate = { learned: tokens, typical: tokens, strict: tokens, known: tokens, outputBounded: true };
  expect(spendOf(price, estimate)).toMatchObject({ learned: usd * 1_000, strict: usd * 1_000 });
  expect(strictPriceOf(price, estimate).outputMicrosPerMTok).toBe(usd * 1e6);
  expect(costMicros(price, strictUsageOf(price, 0, 1_000, {}))).toBe(usd * 1_000);
});

test('an update may not change the price of reasoning tenfold', () => {
  const [known, next] = [listingOf({ output_reasoning_mtok: 6 }), listingOf({ output_reasoning_mtok: 0.5 })];
  expect(checkAgainstPrevious(known, next, TODAY_MS, true)).toContain('its price for reasoning');
});

test('nearly free reasoning, which a 0.4 control plane passes on unchecked, costs as much as other output', () => {
  expect(costMicros(priceWith({ output_reasoning_mtok: 0.01 }), THOUGHT)).toBe(2_000);
});
