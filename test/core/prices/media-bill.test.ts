import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Usage } from '../../../core/call/usage.ts';
import { billMicros, costMicros } from '../../../core/prices/bill.ts';
import { parsePriceTable } from '../../../core/prices/parse-price-table.ts';
import type { Price } from '../../../core/prices/price.ts';
import { spendOf } from '../../../core/prices/spend.ts';
import { bookOf, priceOf } from '../../prices.ts';

const NONE = { inputTokens: 0, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 0 };

const LIST = bookOf();
const bill = (model: string, usage: Partial<Usage>, table = LIST): number | undefined =>
  billMicros({ ...NONE, ...usage }, () => priceOf(table, model));
const own = (m: unknown) => bookOf({ m });

describe('audio and image tokens', () => {
  const spoken = {
    inputTokens: 300,
    cacheReadTokens: 1_000,
    outputTokens: 150,
    media: { audio: { inputTokens: 200, cacheReadTokens: 500, outputTokens: 100 } },
  };

  test("use their modality's price, while other tokens use the text price", () => {
    expect(bill('gpt-realtime', spoken)).toBe(100 * 4 + 200 * 32 + 1_000 * 0.4 + 50 * 16 + 100 * 64);
  });

  test('fall back to the text price if their modality has no price', () => {
    expect(bill('m', spoken, own({ inputPerMTok: '1', outputPerMTok: '2' }))).toBe(1_300 + 300);
  });

  test('are priced according to the service tier', () => {
    const usage = { outputTokens: 1_000, media: { image: { ...NONE, outputTokens: 1_000 } } };
    expect(bill('gpt-image-1.5', { ...usage, tier: 'batch' })).toBe(16_000);
  });

  test("never exceed the call's total tokens", () => {
    expect(bill('gpt-audio', { outputTokens: 10, media: { audio: { ...NONE, outputTokens: 99 } } })).toBe(
      640,
    );
  });

  test('never cost more than a strict limit reserved', async () => {
    const count = fc.nat(100_000);
    const models = fc.constantFrom(
      ...LIST.names()
        .flatMap((name) => priceOf(LIST, name) ?? [])
        .filter((price) => price.media),
    );
    const media = fc.constantFrom('audio', 'image', 'video');
    const holds = (price: Price, medium: string, input: number, output: number): void => {
      const tokens = { input, cacheReads: 0, output };
      const estimate = {
        learned: tokens,
        typical: tokens,
        strict: tokens,
        known: tokens,
        outputBounded: true,
      };
      const used = { ...NONE, inputTokens: input, outputTokens: output };
      expect(costMicros(price, { ...used, media: { [medium]: used } })).toBeLessThanOrEqual(
        spendOf(price, estimate, { hasMediaInput: true }).strict,
      );
    };
    await fc.assert(fc.property(models, media, count, count, holds));
  });
});

describe('per-unit pricing', () => {
  test.each([
    ['tts-1', { unit: 'character', count: 1_000 }, 15_000],
    ['whisper-1', { unit: 'audioMs', count: 60_000 }, 6_000],
    ['sora-2-pro', { unit: 'videoSecond', count: 8, variant: '1792x1024' }, 4_000_000],
    ['sora-2-pro', { unit: 'videoSecond', count: 8, variant: '9x9' }, undefined],
    ['gpt-5', { unit: 'image', count: 1 }, undefined],
  ] as const)('%s %j costs %s micro-dollars', (model, sold, micros) => {
    expect(bill(model, { sold })).toBe(micros);
  });

  test('does not imply a token price', () => {
    expect(bill('whisper-1', { inputTokens: 1 })).toBeUndefined();
  });

  test('has a price for each variant in a price file, and * for the others', () => {
    const table = own({ perImage: { 'hd 1024x1024': '0.08', '*': '0.04' } });
    expect(bill('m', { sold: { unit: 'image', count: 2, variant: 'hd 1024x1024' } }, table)).toBe(160_000);
    expect(bill('m', { sold: { unit: 'image', count: 2, variant: 'other' } }, table)).toBe(80_000);
  });

  test.each([
    [{ perImage: 4 }, 'models["m"].perImage'],
    [{ perVideoSecond: { '4k': 'x' } }, 'models["m"].perVideoSecond.4k'],
    [{ inputPerMTok: '1', outputPerMTok: '1', audio: '3' }, 'models["m"].audio'],
    [{ inputPerMTok: '1', outputPerMTok: '1', audio: { input: '3' } }, 'models["m"].audio.input'],
  ])('%j is rejected at %s', (m, path) => {
    expect(parsePriceTable({ date: '2026-12-24', models: { m } }, () => false)).toMatchObject({
      problems: [{ path }],
    });
  });
});
