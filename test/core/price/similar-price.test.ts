import { expect, test } from 'vitest';
import { parsePriceTable } from '../../../core/price/parse-price-table.ts';
import type { PriceTable } from '../../../core/price/price-table.ts';
import { createSimilarPrices } from '../../../core/price/similar-price.ts';

/** Names with their price of input and output. */
function tableOf(prices: Readonly<Record<string, string>>): PriceTable {
  const models = Object.entries(prices).map(([name, price]) => [
    name,
    { inputPerMTok: price, outputPerMTok: price },
  ]);
  const parsed = parsePriceTable({ date: '2026-01-31', models: Object.fromEntries(models) });
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.table;
}

const similarPrice = createSimilarPrices(
  tableOf({
    'gpt-4': '30',
    'gpt-5': '1',
    'gpt-5-mini': '0.2',
    'gpt-5.4-mini': '0.7',
    'gpt-5-pro': '90',
    'claude-opus-4-1': '15',
    'claude-opus-5': '5',
    'claude-haiku-5': '1',
    'gpt-oss-120b': '0.2',
    'gpt-oss-20b': '0.1',
    o3: '2',
    'o1-pro': '150',
    'house-*': '4',
  }),
);

test.each([
  ['gpt-7-mini', 'gpt-5.4-mini', 'the dearest with the same words'],
  ['gpt-7-mini-2027-01-31', 'gpt-5.4-mini', 'whatever its date'],
  ['gpt-7', 'gpt-4', 'of all its words before one that has more'],
  ['gpt-7-quasar', 'gpt-5-pro', 'else the dearest that begins with the same word'],
  ['claude-opus-6-preview', 'claude-opus-4-1', 'whatever its stage'],
  ['claude-opus-6-max', 'claude-opus-4-1', 'the more words the nearer'],
  ['gpt-oss:20b', 'gpt-oss-20b', 'of its own size'],
  ['gpt-oss-20B-Q4_K_M.gguf', 'gpt-oss-20b', 'whatever follows the size'],
  ['gpt-oss:7b', 'gpt-oss-120b', 'the dearest if none has its size'],
  ['o5', 'o3', 'a number behind a letter is a version too'],
  ['GPT-7-Mini', 'gpt-5.4-mini', 'in any case'],
  ['openai/gpt-5', 'gpt-5', 'of another seller the same model'],
  ['openai/gpt-7-mini', 'gpt-5.4-mini', 'or its family'],
  ['house', 'house-*', 'a name with a star is one of the family'],
])('%s counts as %s: %s', (model, similar) => {
  expect(similarPrice(model)?.model).toBe(similar);
});

test.each([
  'llama4',
  'text-gpt-5',
  'gp',
  'gptx-5',
  '',
  '/',
  '-',
  '5',
  '__proto__',
])('%j has no family', (model) => {
  expect(similarPrice(model)).toBeUndefined();
});
