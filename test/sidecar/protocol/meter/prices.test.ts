import { describe, expect, test } from 'vitest';
import { Estimator } from '../../../../core/estimate/estimator.ts';
import type { LogFields } from '../../../../lib/runtime/log.ts';
import { NO_FACTS } from '../../../../sidecar/front-ends/http/caller.ts';
import { createModelMeter } from '../../../../sidecar/protocol/meter/model-meter.ts';
import type { Prices, UnpricedModels } from '../../../../sidecar/protocol/meter/prices.ts';
import type { Seller } from '../../../../sidecar/protocol/protocol.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { bookOf, inputDollars, startPrices } from '../../../prices.ts';
import { SILENT } from '../../../silent-log.ts';

const costing = (inputPerMTok: string) => ({ inputPerMTok, outputPerMTok: '1' });

function sellerOf(provider: string): Seller | undefined {
  return PROVIDERS.find(({ name }) => name === provider)?.sellerAt?.(new URL('http://127.0.0.1'));
}

/** Looks up the input price in USD per million tokens. */
function lookUp(models?: object, unpriced?: UnpricedModels) {
  const { prices } = startPrices(bookOf(models), unpriced);
  return (seller: Seller | undefined, model: string, served?: string) =>
    inputDollars(prices.of(model, { served, seller }));
}

/** Prices that record their warnings. */
function logging() {
  const warned: (LogFields | undefined)[] = [];
  const log = { ...SILENT, warn: (_message: string, fields?: LogFields) => void warned.push(fields) };
  return { prices: startPrices(bookOf(), 'newest', log).prices, warned };
}

/** Opens a call, and returns a function that meters its response of 1,000 input tokens. */
function open(prices: Prices, model: string, seller?: Seller) {
  const request = { stream: false, background: false, body: undefined, isRegional: false, seller };
  const metered = createModelMeter(new Estimator(), prices).open(
    { ...NO_FACTS, kind: 'LLM', model },
    request,
    'a',
  );
  return (more: object = {}) =>
    metered.reported({
      inputTokens: 1_000,
      cacheReadTokens: 0,
      cacheWriteTokens: 0,
      outputTokens: 0,
      ...more,
    }).use;
}

test.each<[string, string, string | undefined, number | undefined]>([
  ['the requested model before the response', 'gpt-5', undefined, 1.25],
  ['the serving model after the response', 'gpt-5', 'gpt-5-mini', 0.25],
  ['a user-defined price over a built-in one', 'my-gpt', 'gpt-5', 0.5],
  ['a known price over a guessed one', 'gpt-5-mini', 'gpt-99', 0.25],
  ['the requested model if the serving model is unknown', 'gpt-5', 'llama4', 1.25],
  ['the serving model if the requested model is unknown', 'router', 'gpt-5', 1.25],
  ["the serving model's family if neither has a price", 'router', 'gpt-5.2-mini', 0.25],
  ["the requested model's family if the serving model has none", 'gpt-5.1-nano', 'llama4', 0.05],
  [
    "the Bedrock model even if the response uses the vendor's model name",
    'us.anthropic.claude-haiku-4-5',
    'claude-haiku-4-5',
    1.1,
  ],
  ['no price if neither model is known', 'router', 'llama4', undefined],
])('chooses the price of a call: %s', (_rule, model, served, price) => {
  expect(lookUp({ 'my-gpt': costing('0.5') })(undefined, model, served)).toBe(price);
});

describe('a scheduled price change', () => {
  const NEW_YEAR_MS = Date.parse('2027-01-01T00:00:00Z');

  test.each(['gemini-3.8-flash', 'gemini-flash-latest', 'my-alias', 'gemini-3.9-flash'])(
    'takes effect for %s at the exact millisecond, and reverts if the clock is set back',
    (model) => {
      const { prices, clock } = startPrices(bookOf({ 'my-alias': 'gemini-3.8-flash' }));
      const seen = [-1, 0, -1].map((ms) => {
        clock.setWall(NEW_YEAR_MS + ms);
        return inputDollars(prices.of(model));
      });
      expect(seen).toEqual([0.75, 1.5, 0.75]);
    },
  );

  test('does not change the price of a call that is already reserved', () => {
    const { prices, clock } = startPrices();
    clock.setWall(NEW_YEAR_MS - 1);
    const before = open(prices, 'gemini-3.8-flash');
    clock.advance(1);
    expect([before().spendMicros, open(prices, 'gemini-3.8-flash')().spendMicros]).toEqual([750, 1_500]);
  });

  test('does not override a user-defined price', () => {
    const { prices, clock } = startPrices(bookOf({ 'gemini-3.8-flash': costing('0.6') }));
    clock.setWall(NEW_YEAR_MS);
    expect(inputDollars(prices.of('gemini-3.8-flash'))).toBe(0.6);
  });
});

describe('a guessed price', () => {
  test('is logged once per model, for at most 100 model names', () => {
    const { prices, warned } = logging();
    prices.of('gpt-5.2-mini');
    prices.of('gpt-5.2-mini');
    // No price is guessed for the response's model if the requested model has one.
    prices.of('gpt-5', { served: 'gpt-99' });
    expect(warned).toEqual([{ name: 'gpt-5.2-mini', value: 'gpt-5.1-mini' }]);
    for (let i = 0; i < 1_100; i += 1) prices.of(`gpt-99-x${i}`);
    expect(warned).toHaveLength(100);
  });

  test.each<[string, string, string, object, boolean]>([
    ['a listed model', 'openai', 'gpt-5', {}, false],
    ['an unknown model', 'openai', 'gpt-99', {}, true],
    ['an unknown model served by a listed one', 'openai', 'gpt-99', { model: 'gpt-5' }, false],
    ['a tier with a price', 'openai', 'gpt-5', { tier: 'flex' }, false],
    ['a tier without a price', 'openai', 'gpt-5', { tier: 'warp' }, true],
    ['a deployment whose model is unknown', 'azure', 'prod', {}, true],
    ['an unknown model whose cost is reported', 'openrouter', 'acme/new', { reportedMicros: 7 }, false],
  ])('is flagged on the cost only when it was used: %s', (...[, provider, model, usage, isGuessed]) => {
    expect(open(startPrices().prices, model, sellerOf(provider))(usage).isPriceGuessed).toBe(isGuessed);
  });

  test("uses the family's most expensive model if configured to", () => {
    expect([
      lookUp()(undefined, 'claude-opus-5-9'),
      lookUp(undefined, 'family')(undefined, 'claude-opus-5-9'),
    ]).toEqual([4, 15]);
  });

  test('is not used if unknown models are configured to be denied', () => {
    const priceOf = lookUp(undefined, 'deny');
    const [openrouter, groq] = [sellerOf('openrouter'), sellerOf('groq')];
    expect(priceOf(openrouter, 'anthropic/claude-opus-4.6:nitro')).toBe(5);
    const unknown = [
      priceOf(undefined, 'gpt-99'),
      priceOf(openrouter, 'acme/new'),
      priceOf(groq, 'llama-9-70b-versatile'),
    ];
    expect(unknown).toEqual([undefined, undefined, undefined]);
  });
});

test('an unpriced tier uses the standard price and is logged once', () => {
  const { prices, warned } = logging();
  const spent = ['warp', 'warp', 'flex'].map((tier) => open(prices, 'gpt-5')({ tier }).spendMicros);
  expect([spent, warned]).toEqual([[1_250, 1_250, 625], [{ name: 'gpt-5', value: 'warp' }]]);
});

describe('provider-specific pricing', () => {
  test.each([
    ['groq', 'llama-3.3-70b-versatile', 0.59],
    ['azure', 'Llama-3.3-70B-Instruct', 0.71],
    ['gemini', 'gemma-4-31b-it', 0],
    ['vertex', 'mistral-medium-3@001', 0.4],
  ])('the %s price for %s applies to no other provider', (provider, model, dollars) => {
    const priceOf = lookUp(undefined, 'deny');
    expect(priceOf(sellerOf(provider), model)).toBe(dollars);
    expect(priceOf(undefined, model.replace('mistral-', 'mistralai/'))).toBeUndefined();
  });

  test('Vertex AI does not map Gemini 2.5 Pro to a cheaper model, unlike the Gemini API', () => {
    expect(['gemini', 'vertex'].map((name) => lookUp()(sellerOf(name), 'gemini-2.5-pro'))).toEqual([
      0.75, 1.25,
    ]);
  });

  test('a self-hosted model is free unless a price file lists the model or its server', () => {
    const ollama = sellerOf('ollama');
    expect(lookUp()(ollama, 'gpt-oss-20b')).toBe(0);
    const priced = lookUp({
      'ollama/*': costing('0.1'),
      'ollama/qwen3:32b': costing('0.4'),
      llama3: costing('0.2'),
    });
    expect(['gpt-oss-20b', 'qwen3:32b', 'llama3'].map((model) => priced(ollama, model))).toEqual([
      0.1, 0.4, 0.2,
    ]);
  });

  test('Ollama cloud models are not free, whatever name the response reports', () => {
    const [priceOf, ollama] = [lookUp(), sellerOf('ollama')];
    expect(priceOf(ollama, 'glm-5:cloud', 'glm-5')).toBeGreaterThan(0);
    expect(priceOf(ollama, 'unknown:cloud', 'unknown')).toBeUndefined();
    expect(priceOf(ollama, 'gpt-oss:120b-cloud')).toBeGreaterThan(0);
  });

  test('a deployment is priced as an expensive model until a response identifies the actual model', () => {
    const [one, other] = [sellerOf('azure'), sellerOf('azure')];
    const priceOf = lookUp();
    expect(priceOf(one, 'prod')).toBe(30);
    expect(priceOf(one, 'prod', 'gpt-4o-mini-2024-07-18')).toBe(0.15);
    expect([priceOf(one, 'prod'), priceOf(other, 'prod')]).toEqual([0.15, 30]);
  });

  test('the mapping from deployments to models is kept when prices are updated', () => {
    const [{ prices }, seller] = [startPrices(), sellerOf('azure')];
    prices.of('prod', { served: 'gpt-4o-mini', seller });
    prices.setRules({ book: bookOf({ 'gpt-4o-mini': costing('0.1') }), unpriced: 'newest' });
    expect(inputDollars(prices.of('prod', { seller }))).toBe(0.1);
  });
});

test.each<[string, string, string | undefined, boolean]>([
  ['openrouter', 'z-ai/glm-5.2:free', undefined, true],
  ['openrouter', 'acme/unheard-of:free', undefined, true],
  ['openrouter', 'openai/gpt-5:free', 'openai/gpt-5', true],
  ['openrouter', 'acme/unheard-of:free', 'openai/gpt-5', false],
  ['openrouter', 'openrouter/auto:free', undefined, false],
  ['openrouter', '@preset/mine:free', undefined, false],
  ['openrouter', 'openai/gpt-5:free:online', undefined, false],
  ['groq', 'openai/gpt-5:free', undefined, false],
])('at %s, %s served as %s is free: %s', (provider, model, served, isFree) => {
  expect(lookUp()(sellerOf(provider), model, served) === 0).toBe(isFree);
});
