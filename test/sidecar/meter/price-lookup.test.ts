import { expect, test } from 'vitest';
import { parsePriceTable } from '../../../core/price/parse-price-table.ts';
import type { PriceTable } from '../../../core/price/price-table.ts';
import type { LogFields } from '../../../runtime/log.ts';
import { createPriceLookup, type PriceLookup } from '../../../sidecar/meter/price-lookup.ts';
import { SILENT } from '../../silent-log.ts';

function tableOf(models: Readonly<Record<string, string>>, builtIn?: PriceTable): PriceTable {
  const priced = Object.entries(models).map(([name, price]) => [
    name,
    { inputPerMTok: price, outputPerMTok: '0' },
  ]);
  const more = builtIn === undefined ? {} : { extends: 'built-in' };
  const parsed = parsePriceTable(
    { date: '2026-01-31', ...more, models: Object.fromEntries(priced) },
    builtIn,
  );
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.table;
}

const BUILT_IN = tableOf({ 'gpt-5': '1', 'gpt-5-mini': '0.2' });
const TABLE = tableOf({ 'my-gpt': '0.5' }, BUILT_IN);

function dollars(priceOf: PriceLookup, ...names: Parameters<PriceLookup>): number | undefined {
  const price = priceOf(...names);
  return price && price.inputMicrosPerMTok / 1e6;
}

test.each<[string, string, string | undefined, number | undefined]>([
  ['before the answer the model that is asked for', 'gpt-5', undefined, 1],
  ['after it the one that served', 'gpt-5', 'gpt-5-mini', 0.2],
  ['one of its own before a built-in one', 'my-gpt', 'gpt-5', 0.5],
  ['one that is known before one that is guessed', 'gpt-5-mini', 'gpt-7', 0.2],
  ['what is asked for where an unknown model served', 'gpt-5', 'llama4', 1],
  ['the one that served where an unknown one was asked for', 'router', 'gpt-5', 1],
  ['the family of the one that served where neither has a price', 'router', 'gpt-7-mini', 0.2],
  ['the family of the one asked for where the other has none', 'gpt-7-mini', 'llama4', 0.2],
  ['none where neither is known', 'router', 'llama4', undefined],
])('a call costs the price of %s', (_rule, model, served, price) => {
  expect(dollars(createPriceLookup(TABLE, 'family', SILENT), model, served)).toBe(price);
});

test('a guess is logged once for each model, and not for everything that callers may write', () => {
  const reported: (LogFields | undefined)[] = [];
  const priceOf = createPriceLookup(TABLE, 'family', {
    ...SILENT,
    warn: (_message, fields) => reported.push(fields),
  });
  expect([dollars(priceOf, 'gpt-7'), dollars(priceOf, 'gpt-7')]).toEqual([1, 1]);
  expect(reported).toEqual([{ name: 'gpt-7', value: 'gpt-5' }]);
  // Nothing is guessed for a name in an answer whose request has a price.
  priceOf('gpt-5', 'gpt-8');
  expect(reported).toHaveLength(1);
  for (let i = 0; i < 3_000; i += 1) priceOf(`gpt-7-${'x'.repeat(i % 1_500)}`);
  expect(reported.length).toBeLessThanOrEqual(100);
});

test('no price is guessed where unknown models are to be denied', () => {
  expect(dollars(createPriceLookup(TABLE, 'deny', SILENT), 'gpt-7')).toBeUndefined();
});
