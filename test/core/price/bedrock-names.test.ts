import { expect, it } from 'vitest';
import { parsePriceTable } from '../../../core/price/parse-price-table.ts';
import { type PriceTable, priceOf } from '../../../core/price/price-table.ts';
import { listPrices } from '../../../core/price/prices.ts';
import { createSimilarPrices } from '../../../core/price/similar-price.ts';

function tableOf(raw: unknown, builtIn?: PriceTable): PriceTable {
  const parsed = parsePriceTable(raw, builtIn);
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.table;
}

const BUILT_IN = tableOf(listPrices());

it.each([
  ['us.anthropic.claude-opus-4-6-v1', 'anthropic.claude-opus-4-6'],
  ['global.anthropic.claude-opus-5', 'global.anthropic.claude-opus-5'],
  ['arn:aws:bedrock:us-east-1:1:inference-profile/us.amazon.nova-pro-v1:0', 'amazon.nova-pro'],
  ['amazon.nova-pro-v1:0:300k', 'amazon.nova-pro'],
  ['global.amazon.nova-pro-v1:0', 'amazon.nova-pro'],
  ['mistral.mistral-large-2402-v1:0', 'mistral.mistral-large-2402'],
  ['openai.gpt-oss-20b-1:0', 'openai.gpt-oss-20b'],
  ['amazon.titan-embed-text-v2:0', 'amazon.titan-embed-text-v2:0'],
])('%s has the price of %s', (model, entry) => {
  expect(priceOf(BUILT_IN, model)).toBe(BUILT_IN.models.get(entry) ?? 'an entry');
});

it("a user's entry wins, by prefix or by the short name", () => {
  const price = { inputPerMTok: '77', outputPerMTok: '77' };
  const models = { 'us-gov.*': price, 'amazon.nova-pro': price };
  const own = tableOf({ date: '2026-01-01', extends: 'built-in', models }, BUILT_IN);
  for (const model of ['us-gov.anthropic.claude-opus-5', 'eu.amazon.nova-pro-v1:0'])
    expect(priceOf(own, model)?.inputMicrosPerMTok).toBe(77_000_000);
});

it('a new model counts as one of its family on Bedrock', () => {
  expect(createSimilarPrices(BUILT_IN)('eu.anthropic.claude-haiku-9-v1:0')?.model).toMatch(
    /anthropic\.claude-haiku/,
  );
});
