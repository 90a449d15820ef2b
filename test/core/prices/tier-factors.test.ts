// Flyball derives most prices of service tiers and long prompts, or takes them from genai-prices. This compares them
// with LiteLLM's, which `make prices` writes to tier-factors.json as multiples of the standard price.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Price, Rates } from '../../../core/prices/price.ts';
import { bookOf, priceOf } from '../../prices.ts';

/** The intended differences. Each pattern matches `LIST MODEL FIELD`. */
const DIFFERENCES: readonly (readonly [prices: RegExp, why: string])[] = [
  [
    /^azure gpt-5\.5(?:-[\d-]+)? \w+_(?:token|cost)_priority$/,
    "genai-prices takes precedence, and has OpenAI's higher price",
  ],
  [
    /^google gemini-2\.5-pro \w+_above_200k/,
    'according to genai-prices, a model with one price for all lengths now serves this name',
  ],
  [
    /^vertex gemini-2\.5-flash(?:-lite)? input_cost_per_audio_token_(?:above_200k_tokens(?:_flex)?|flex)$/,
    'LiteLLM repeats the lower price of text',
  ],
  [
    /^vertex gemini-3\.1-flash-image-preview \w+_priority$/,
    'LiteLLM has no price for text in this tier, so the call is marked as a guess',
  ],
  [
    /^openai ft:gpt-4o-mini\S+ cache_read\w+_batches$/,
    'genai-prices takes precedence, and has no batch discount on cache reads',
  ],
  [
    /^openai chatgpt-image-latest cache_read_input_image\w+_batches$/,
    'scales with the price of cached text, which is rounded to cents',
  ],
  [
    /^openai gpt-\S*(?:audio|realtime|transcribe)\S* input_cost_per_audio_token_batches$/,
    'LiteLLM repeats the lower batch price of text',
  ],
  [
    /^azure gpt-5\.6-luna\S* cache_creation_input_token_cost_above_12hr\w*_priority$/,
    'LiteLLM has no priority surcharge on these cache writes, although it has one on all other tokens',
  ],
  [
    /^openai ft:gpt-4o-2024-11-20 \w+_batches$/,
    'genai-prices has one entry for all tuned gpt-4o models, which takes the higher batch price of 2024-08-06',
  ],
];

const RATES: Readonly<Record<string, (rates: Rates) => number>> = {
  input_cost_per_token: (rates) => rates.inputMicrosPerMTok,
  output_cost_per_token: (rates) => rates.outputMicrosPerMTok,
  cache_read_input_token_cost: (rates) => rates.cachedInputMicrosPerMTok,
  cache_creation_input_token_cost: (rates) => rates.cacheWriteMicrosPerMTok,
  cache_creation_input_token_cost_above_1hr: (rates) => rates.hourCacheWriteMicrosPerMTok,
  cache_creation_input_token_cost_above_12hr: (rates) => rates.hourCacheWriteMicrosPerMTok,
  input_cost_per_audio_token: (rates) => (rates.media?.audio ?? rates).inputMicrosPerMTok,
  cache_read_input_audio_token_cost: (rates) => (rates.media?.audio ?? rates).cachedInputMicrosPerMTok,
  input_cost_per_image_token: (rates) => (rates.media?.image ?? rates).inputMicrosPerMTok,
  cache_read_input_image_token_cost: (rates) => (rates.media?.image ?? rates).cachedInputMicrosPerMTok,
  output_cost_per_image_token: (rates) => (rates.media?.image ?? rates).outputMicrosPerMTok,
};

/** Flyball's multiple of the standard price for a field of LiteLLM. NaN if `RATES` lacks the field. */
function factorOf(price: Price, field: string): number {
  const [, kind = '', thousands = 0, name = ''] =
    /^(.*?)(?:_above_(\d+)k_tokens)?(?:_(batch|flex|priority|ultrafast)(?:es)?)?$/.exec(field) ?? [];
  const tier = price.tiers.get(name) ?? price;
  const rates = tier.longContext.findLast((step) => step.aboveInputTokens <= Number(thousands) * 1_000);
  const rateOf = RATES[kind];
  return rateOf === undefined ? Number.NaN : rateOf(rates ?? tier) / rateOf(price);
}

const LISTS: Record<string, { models: Record<string, Record<string, number>> }> = JSON.parse(
  readFileSync(new URL('tier-factors.json', import.meta.url), 'utf8'),
);
const BOOK = bookOf();
const COMPARED = Object.entries(LISTS).flatMap(([list, { models }]) =>
  Object.entries(models).flatMap(([model, factors]) => {
    const price = priceOf(BOOK, model, list);
    if (price === undefined) return [];
    return Object.entries(factors).map(([field, theirs]) => ({
      name: `${list} ${model} ${field}`,
      ours: factorOf(price, field),
      theirs,
    }));
  }),
);
const DIFFERENT = COMPARED.filter(({ ours, theirs }) => !(Math.abs(ours / theirs - 1) <= 0.005));

test('prices by tier and length match LiteLLM within 0.5 %, except for the intended differences', () => {
  const unexplained = DIFFERENT.filter(({ name }) => !DIFFERENCES.some(([prices]) => prices.test(name)));
  expect(COMPARED.length).toBeGreaterThan(1_000);
  expect(unexplained.map(({ name, ours, theirs }) => `${name}: ${ours} instead of ${theirs}`)).toEqual([]);
});

test.each(DIFFERENCES)('%s still differs: %s', (prices) => {
  expect(DIFFERENT.some(({ name }) => prices.test(name))).toBe(true);
});

test('a cache price that models.dev has only for long prompts is kept', () => {
  expect(priceOf(BOOK, 'qwen-3.6-plus', 'auriko')?.longContext[0]?.cacheWriteMicrosPerMTok).toBe(2.5e6);
});
