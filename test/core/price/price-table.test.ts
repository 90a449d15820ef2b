import { describe, expect, test } from 'vitest';
import { parsePriceTable } from '../../../core/price/parse-price-table.ts';
import { type PriceTable, priceOf } from '../../../core/price/price-table.ts';
import { listPrices } from '../../../core/price/prices.ts';

function valid(raw: unknown): PriceTable {
  const parsed = parsePriceTable(raw);
  if (parsed.kind !== 'valid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.table;
}

const LIST = valid(listPrices());

/** Input price by name, in dollars per million tokens. */
function inputDollars(table: PriceTable, model: string): number | undefined {
  const price = priceOf(table, model);
  return price === undefined ? undefined : price.inputMicrosPerMTok / 1e6;
}

describe('the list prices', () => {
  test('are valid and dated', () => {
    expect(LIST.date).toMatch(/^\d{4}-\d{2}-\d{2}$/);
    expect(LIST.models.size).toBeGreaterThan(20);
  });

  test.each([
    ['gpt-4o', 2.5],
    ['gpt-4o-2024-11-20', 2.5],
    ['gpt-4o-2024-05-13', 5],
    ['gpt-4o-mini-2024-07-18', 0.15],
    ['gpt-4-0613', 30],
    ['gpt-3.5-turbo-0125', 0.5],
    ['claude-sonnet-4-20250514', 3],
    ['claude-sonnet-4-5-20250929', 3],
    ['claude-opus-4-1@20250805', 15],
    ['claude-3-5-haiku-latest', 0.8],
  ])('%s costs %d dollars per million input tokens', (model, dollars) => {
    expect(inputDollars(LIST, model)).toBe(dollars);
  });

  test.each([
    'gpt-4o-audio-preview',
    'gpt-4o-2024-11-20-preview',
    'gpt-4o-',
    'gpt-2024-11-20-4o',
    'gpt',
    'gpt-7-sol',
    'GPT-4O',
    'claude-sonnet',
    'house-model',
    '',
    '__proto__',
    'constructor',
    '-2024-11-20',
  ])('%j has no price of its own', (model) => {
    expect(priceOf(LIST, model)).toBeUndefined();
  });

  test.each([
    ['ft:gpt-4o-2024-08-06:acme::b9xQ', 3.75],
    ['gpt-6.3-astra', 8],
    ['gpt-5.1-codex-max', 1.25],
    ['claude-mythos-5-1', 10],
    ['gemini-2.5-flash-preview-09-2025', 0.3],
    ['gemini-embedding-001', 0.15],
  ])('%s is found by another form of its name', (model, dollars) => {
    expect(inputDollars(LIST, model)).toBe(dollars);
  });

  test('cache reads cost less than input, and cache writes of Anthropic a quarter more, or twice as much for an hour', () => {
    for (const [name, price] of LIST.models) {
      expect(price.cachedInputMicrosPerMTok, name).toBeLessThanOrEqual(price.inputMicrosPerMTok);
      if (!name.startsWith('claude')) continue;
      // 25 % more, but for the one model whose list price is rounded down.
      const write = name === 'claude-3-haiku' ? 1.2 : 1.25;
      expect(price.cacheWriteMicrosPerMTok / price.inputMicrosPerMTok, name).toBeCloseTo(write, 6);
      expect(price.hourCacheWriteMicrosPerMTok / price.inputMicrosPerMTok, name).toBe(2);
    }
  });

  test.each([
    'gpt-6.3-astra',
    'gpt-6.2-sol',
    'gpt-5-mini',
    'claude-opus-5-5',
    'claude-fable-5-2',
    'gemini-3.8-flash',
  ])('%s says how much it can write', (model) => {
    expect(priceOf(LIST, model)?.maxOutputTokens).toBeGreaterThan(60_000);
  });
});

describe('priceOf', () => {
  const cheap = { inputPerMTok: '1', outputPerMTok: '1' };
  const dear = { inputPerMTok: '2', outputPerMTok: '2' };
  const dearest = { inputPerMTok: '3', outputPerMTok: '3' };

  test('takes the exact name before the name without date, and that before a prefix', () => {
    const table = valid({ date: '2026-01-31', models: { 'm-2026-01-01': cheap, m: dear, 'm*': dearest } });
    expect(['m-2026-01-01', 'm-2026-02-02', 'm', 'm-large'].map((name) => inputDollars(table, name))).toEqual(
      [1, 2, 2, 3],
    );
  });

  test('takes the longest prefix, however the table is ordered', () => {
    const table = valid({
      date: '2026-01-31',
      models: { '*': cheap, 'house-*': dear, 'house-large*': dearest },
    });
    expect(['x', 'house-small', 'house-large-2'].map((name) => inputDollars(table, name))).toEqual([1, 2, 3]);
  });

  test('asks the table that is extended for what is not in its own, whose prefixes come before any built-in name', () => {
    const builtIn = valid({ date: '2026-01-31', models: { m: cheap, 'm-mini': cheap, n: cheap } });
    const parsed = parsePriceTable(
      { date: '2026-02-01', extends: 'built-in', models: { 'm*': dear, 'my-n': 'n' } },
      builtIn,
    );
    const table = parsed.kind === 'valid' ? parsed.table : builtIn;
    expect(['m', 'm-mini', 'n', 'my-n', 'x'].map((name) => inputDollars(table, name))).toEqual([
      2,
      2,
      1,
      1,
      undefined,
    ]);
  });
});
