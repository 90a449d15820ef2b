import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Usage } from '../../../core/call/usage.ts';
import { FREE, type Price } from '../../../core/prices/price.ts';
import { CacheMisses, mayMissCache } from '../../../core/runaways/cache-misses.ts';

/** Dollars per million tokens: 3 for input, 0.30 for a read, 3.75 or 6 for a write. */
const PRICE: Price = {
  ...FREE,
  inputMicrosPerMTok: 3_000_000,
  cachedInputMicrosPerMTok: 300_000,
  cacheWriteMicrosPerMTok: 3_750_000,
  hourCacheWriteMicrosPerMTok: 6_000_000,
};

type Turn = {
  readonly tokens?: number;
  readonly read?: number;
  readonly afterMs?: number;
  readonly scope?: number;
  readonly price?: Price;
  readonly usage?: Partial<Usage>;
};

/**
 * Simulates one conversation. By default a prompt has 100,000 tokens, and misses the cache 10 s after the one before.
 */
function play(turns: readonly Turn[], rule = new CacheMisses()) {
  let sentMs = 0;
  return turns.map(
    ({ tokens = 100_000, read = 0, afterMs = 10_000, scope = 1, price = PRICE, usage }, at) => {
      sentMs += afterMs;
      return rule.count({
        scope,
        link: { own: at, previous: at === 0 ? undefined : at - 1 },
        sentMs,
        price,
        usage: {
          inputTokens: tokens - read,
          cacheReadTokens: read,
          cacheWriteTokens: 0,
          outputTokens: 9,
          ...usage,
        },
      });
    },
  );
}

const lost = (turns: readonly Turn[]): number =>
  play(turns).reduce((sum, loss) => sum + (loss?.micros ?? 0), 0);
const times = (count: number, turn: (at: number) => Turn): Turn[] =>
  Array.from({ length: count }, (_, at) => turn(at));
const HIT = { read: 100_000 };
const WRITTEN = { inputTokens: 0, cacheWriteTokens: 100_000 };
const FOR_AN_HOUR = { ...WRITTEN, hourCacheWriteTokens: 100_000 };

it('the third cache miss reports the extra cost of all three misses, and each later miss reports only its own cost', () => {
  expect(play(times(5, () => ({})))).toEqual([
    undefined,
    undefined,
    undefined,
    { micros: 810_000, calls: 3, totalMicros: 810_000, isNews: true },
    { micros: 270_000, calls: 4, totalMicros: 1_080_000, isNews: false },
  ]);
});

it('notifies again whenever the cost of cache misses grows tenfold', () => {
  const news = play(times(400, () => ({}))).filter((loss) => loss?.isNews);
  expect(news.map((loss) => loss?.calls)).toEqual([3, 30, 300]);
});

it.each<[string, Turn[], number]>([
  [
    'that is rewritten each time, at the cache write price',
    times(4, () => ({ usage: WRITTEN })),
    3 * 345_000,
  ],
  ['that is only partly read from the cache', times(4, () => ({ read: 80_000 })), 3 * 54_000],
  ['that grows, excluding its new tokens', times(4, (at) => ({ tokens: 10_000 * (at + 1) })), 162_000],
  ['that misses on every second call', times(7, (at) => (at % 2 ? {} : HIT)), 810_000],
  ['that is cached for an hour', times(4, () => ({ afterMs: 600_000, usage: FOR_AN_HOUR })), 3 * 570_000],
])('computes the cost of cache misses for a prefix %s', (_, turns, micros) => {
  expect(lost(turns)).toBe(micros);
});

it.each<[string, (at: number) => Turn]>([
  ['below the minimum size of a cache entry', () => ({ tokens: 4_095 })],
  ['with only a few uncached tokens', () => ({ tokens: 20_000, read: 16_000 })],
  ['with less than a tenth uncached', () => ({ read: 90_001 })],
  ['sent after the cache has expired', () => ({ afterMs: 300_000 })],
  ['sent after the longer cache has expired', () => ({ afterMs: 3_600_000, usage: FOR_AN_HOUR })],
  ['after a compaction', (at) => ({ tokens: 100_000 - at })],
  ['after a change of model', (at) => ({ scope: at % 2 })],
  ['that miss only occasionally', (at) => (at % 3 ? HIT : {})],
  [
    'for a model without a cache price',
    () => ({ usage: WRITTEN, price: { ...PRICE, cachedInputMicrosPerMTok: 3e6 } }),
  ],
  ['for a model with a guessed price', () => ({ price: { ...PRICE, guessedFrom: 'other' } })],
  ["that include the provider's searches", () => ({ usage: { webSearches: 1 } })],
  ['that the provider ran in several parts', () => ({ usage: { parts: [] } })],
])('nothing is reported for prompts %s', (_, turn) => {
  expect(lost(times(20, turn))).toBe(0);
});

it('the larger of two similar conversations does not cause false cache misses in the smaller one', () => {
  const rule = new CacheMisses();
  const losses = times(9, () => ({})).flatMap((_, at) =>
    [10_000 * (at + 1), 10_000 * (at + 1) + 9_000].map((tokens) => {
      const read = at === 0 ? 0 : tokens - 10_000;
      const usage = {
        inputTokens: tokens - read,
        cacheReadTokens: read,
        cacheWriteTokens: 0,
        outputTokens: 0,
      };
      return rule.count({ scope: 1, link: { own: at, previous: at - 1 }, sentMs: at, price: PRICE, usage });
    }),
  );
  expect(losses.filter(Boolean)).toEqual([]);
});

it('the reported loss never exceeds the price difference between uncached input and cache reads', async () => {
  const turn = fc.tuple(fc.nat(200_000), fc.nat(100)).map(([tokens, percent]) => ({
    tokens,
    read: Math.floor((tokens * percent) / 100),
  }));
  await fc.assert(
    fc.property(fc.array(turn, { maxLength: 40, size: 'max' }), (turns) => {
      const most = turns.reduce((sum, { tokens, read }) => sum + Math.ceil(2.7 * (tokens - read)), 0);
      expect(lost(turns)).toBeLessThanOrEqual(most);
    }),
  );
});

it.each([
  [1_024, {}, false],
  [2_048, {}, true],
  [100, { tools: 1 }, true],
  [100, { media: 1 }, true],
  [100, { references: 1 }, true],
])('decides whether a request of %i bytes with %j can count as a cache miss: %s', (bytes, more, expected) => {
  const text = { proseBytes: bytes, codeBytes: 0, nonAsciiBytes: 0, messages: 1, media: 0, tools: 0 };
  expect(mayMissCache(bytes, { ...text, ...more })).toBe(expected);
});
