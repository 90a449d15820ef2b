import { expect, test } from 'vitest';
import { bookOf, TODAY_MS } from '../../prices.ts';

const PRICES = {
  'gpt-4': '30',
  'gpt-5': '1',
  'gpt-5-mini': '0.9',
  'gpt-5.4-mini': '0.7',
  'gpt-5.4-pro': '90',
  'gpt-5.9-mini': '0',
  'claude-3-opus': '15',
  'claude-opus-4-1-20250805': '15',
  'claude-opus-5': '5',
  'claude-haiku-5': '1',
  'gpt-oss-120b': '0.2',
  'gpt-oss-20b': '0.1',
  'grok-4.20': '9',
  'grok-4.7': '2',
  o3: '2',
  'o1-pro': '150',
  'house-*': '4',
};
const OWN = bookOf(
  Object.fromEntries(
    Object.entries(PRICES).map(([name, usd]) => [name, { inputPerMTok: usd, outputPerMTok: usd }]),
  ),
  'alone',
);

function guessed(model: string, book = OWN, seller?: string): string | undefined {
  return book.guess(model, seller, TODAY_MS, 'newest')?.at(TODAY_MS)?.guessedFrom;
}

test.each([
  ['gpt-7-mini', 'gpt-5.4-mini', 'the newest with the same words that is not free'],
  ['gpt-7-mini-2027-01-31', 'gpt-5.4-mini', 'whatever its date'],
  ['gpt-7', 'gpt-5', 'of all its words before one that has more'],
  ['gpt-7-quasar', 'gpt-5.4-pro', 'else the dearest of the newest that begin with the same word'],
  ['claude-opus-6-preview', 'claude-opus-5', 'whatever its stage'],
  ['claude-opus-6-max', 'claude-opus-5', 'the more words the nearer'],
  ['claude-opus-4-2', 'claude-opus-4-1-20250805', 'an old model is not priced as its successors'],
  ['claude-opus-2', 'claude-3-opus', 'unless it has only those'],
  ['grok-5', 'grok-4.7', 'a version is a decimal number'],
  ['gpt-oss:20b', 'gpt-oss-20b', 'of its own size'],
  ['gpt-oss-20B-Q4_K_M.gguf', 'gpt-oss-20b', 'whatever follows the size'],
  ['gpt-oss:7b', 'gpt-oss-120b', 'the dearest if none has its size'],
  ['o5', 'o3', 'a number behind a letter is a version too'],
  ['GPT-7-Mini', 'gpt-5.4-mini', 'in any case'],
  ['openai/gpt-5', 'gpt-5', 'of another seller the same model'],
  ['openai/gpt-7-mini', 'gpt-5.4-mini', 'or its family'],
  ['house', 'house-*', 'a name with a star is one of the family'],
])('prices the unknown model %s like %s: %s', (model, similar) => {
  expect(guessed(model)).toBe(similar);
});

test.each(['llama4', 'text-gpt-5', 'gp', 'gptx-5', '', '/', '-', '5', '__proto__'])(
  'finds no similar model for %j',
  (model) => {
    expect(guessed(model)).toBeUndefined();
  },
);

test.each([
  ['claude-opus-5-9', undefined, /^claude-opus-5.[6-8]$/],
  ['eu.anthropic.claude-haiku-9-v1:0', undefined, /^anthropic\.claude-haiku-[5-8]/],
  ['gemini-9-flash-turbo', undefined, /^gemini-[\d.]+-flash(?:-lite|-cyber)?$/],
  ['gemini-9-flash-image', undefined, /flash-image/],
  ['llama-9-70b-versatile', 'groq', /^llama-3.3-70b-versatile$/],
  ['gemma-9-31b-it', 'gemini', /^gemma-4/],
])('with the built-in price list, prices %s (seller: %s) like %s', (model, seller, similar) => {
  expect(guessed(model, bookOf(), seller)).toMatch(similar);
});

test.each([
  ['claude-saga-1', /^claude-[a-z]+-[5-8]/],
  ['claude-6', /^claude-[a-z]+-[5-8]/],
  ['claude-latest', /^claude-[a-z]+-[5-8]/],
  ['us.anthropic.claude-saga-1-v1:0', /anthropic\.claude-[a-z]+-[5-8]/],
  ['gpt-nova-1', /^gpt-[6-8]/],
  ['gpt-9-turbo', /^gpt-[6-8]/],
  ['gemini-spark-1', /^gemini-[3-8]/],
  ['grok-heavy-1', /^grok-[4-8]/],
  ['gemini-embedding-9', /^gemini-embedding-[2-8]/],
])("prices %s like a model of its maker's current generation", (model, similar) => {
  expect(guessed(model, bookOf())).toMatch(similar);
});
