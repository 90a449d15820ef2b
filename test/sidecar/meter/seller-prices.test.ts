import { expect, it } from 'vitest';
import { SELLER_PRICES } from '../../../core/price/seller-prices.ts';
import { builtInPrices, parsePrices, sellerPrices } from '../../../sidecar/meter/price-file.ts';
import { createPriceLookup, type UnpricedModels } from '../../../sidecar/meter/price-lookup.ts';
import type { Seller } from '../../../sidecar/protocol/protocol.ts';
import { SILENT } from '../../silent-log.ts';

const GROQ: Seller = { name: 'groq', billing: 'list' };
const OLLAMA: Seller = { name: 'ollama', billing: 'time' };
const OPENROUTER: Seller = { name: 'openrouter', billing: 'reported' };

/** Looks up the input price in USD per million tokens. `own` are the input prices of a price file. */
function lookUp(own?: Readonly<Record<string, string>>, unpriced: UnpricedModels = 'family') {
  const entries = Object.entries(own ?? {}).map(([name, inputPerMTok]) => [
    name,
    { inputPerMTok, outputPerMTok: '1' },
  ]);
  const file = JSON.stringify({
    date: '2026-01-01',
    extends: 'built-in',
    models: Object.fromEntries(entries),
  });
  const priceOf = createPriceLookup(own ? parsePrices(file, 'own') : builtInPrices(), unpriced, SILENT);
  return (seller: Seller | undefined, model: string, served?: string): number | undefined => {
    const price = priceOf(model, served, seller);
    return price && price.inputMicrosPerMTok / 1e6;
  };
}

it.each(Object.keys(SELLER_PRICES))('the list of %s is a valid price table', (seller) => {
  expect(sellerPrices(seller)?.models.size).toBeGreaterThan(2);
});

it('the list of a seller applies only at that seller', () => {
  expect(lookUp()(GROQ, 'llama-3.3-70b-versatile')).toBe(0.59);
  expect(lookUp()(undefined, 'llama-3.3-70b-versatile')).toBeUndefined();
});

it('a model on own machines is free, unless a price file names it or its server', () => {
  expect(lookUp()(OLLAMA, 'gpt-oss-20b')).toBe(0);
  const priced = lookUp({ 'ollama/*': '0.1', 'ollama/qwen3:32b': '0.4', llama3: '0.2' });
  expect(['gpt-oss-20b', 'qwen3:32b', 'llama3'].map((model) => priced(OLLAMA, model))).toEqual([
    0.1, 0.4, 0.2,
  ]);
});

it('a deployment costs as an expensive model until an answer names its own, at that upstream alone', () => {
  const [one, other] = [0, 1].map((): Seller => ({ name: 'azure', billing: 'deployment' }));
  const priceOf = lookUp();
  const before = priceOf(one, 'prod') ?? 0;
  expect(before).toBeGreaterThan(2);
  expect(priceOf(one, 'prod', 'gpt-4o-mini-2024-07-18')).toBe(0.15);
  expect([priceOf(one, 'prod'), priceOf(other, 'prod')]).toEqual([0.15, before]);
});

it('with --unpriced-models deny, only listed models have a price', () => {
  const priceOf = lookUp(undefined, 'deny');
  expect(priceOf(OPENROUTER, 'anthropic/claude-opus-4.6:nitro')).toBe(5);
  expect([priceOf(OPENROUTER, 'acme/new'), priceOf(GROQ, 'llama-9-70b-versatile')]).toEqual([
    undefined,
    undefined,
  ]);
});
