import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { parsePriceTable as parse } from '../../../core/prices/parse-price-table.ts';
import type { Price } from '../../../core/prices/price.ts';

const parsePriceTable = (raw: unknown) => parse(raw, () => false);

const DATE = '2026-01-31';

function pathsOf(raw: unknown): string[] {
  const parsed = parsePriceTable(raw);
  return parsed.kind === 'valid' ? [] : parsed.problems.map(({ path }) => path);
}

function tableOf(model: unknown): unknown {
  return { date: DATE, models: { m: model } };
}

describe('a valid price table', () => {
  test('is parsed into whole micro-dollars per million tokens', () => {
    const raw = tableOf({
      inputPerMTok: '2.50',
      cachedInputPerMTok: '0.000001',
      cacheWritePerMTok: '3',
      hourCacheWritePerMTok: '5',
      longContext: { aboveInputTokens: 200_000, inputPerMTok: '5', outputPerMTok: '15' },
      tierInputPerMTok: { flex: '1.25' },
      regionalSurchargePercent: 10,
      perWebSearch: '0.01',
      perFileSearch: '0.0025',
      outputPerMTok: '10.123456',
      maxOutputTokens: 16_384,
    });
    expect(parsePriceTable(raw)).toEqual({
      kind: 'valid',
      table: {
        date: DATE,
        models: new Map([
          [
            'm',
            {
              inputMicrosPerMTok: 2_500_000,
              cachedInputMicrosPerMTok: 1,
              cacheWriteMicrosPerMTok: 3_000_000,
              hourCacheWriteMicrosPerMTok: 5_000_000,
              outputMicrosPerMTok: 10_123_456,
              longContext: [
                {
                  aboveInputTokens: 200_000,
                  inputMicrosPerMTok: 5_000_000,
                  cachedInputMicrosPerMTok: 2,
                  cacheWriteMicrosPerMTok: 6_000_000,
                  hourCacheWriteMicrosPerMTok: 10_000_000,
                  outputMicrosPerMTok: 15_000_000,
                },
              ],
              tiers: new Map([
                [
                  'flex',
                  expect.objectContaining({
                    inputMicrosPerMTok: 1_250_000,
                    outputMicrosPerMTok: 5_061_728,
                    longContext: [expect.objectContaining({ outputMicrosPerMTok: 7_500_000 })],
                  }),
                ],
              ]),
              mapsSearchMicros: 10_000,
              regionalSurchargePercent: 10,
              webSearchMicros: 10_000,
              fileSearchMicros: 2_500,
              maxOutputTokens: 16_384,
            },
          ],
        ]),
        prefixes: [],
        extendsList: false,
      },
    });
  });

  test('defaults cache prices to the input price and leaves a missing maximum undefined', () => {
    const parsed = parsePriceTable(tableOf({ inputPerMTok: '2', outputPerMTok: '8' }));
    expect(parsed.kind === 'valid' && parsed.table.models.get('m')).toEqual({
      inputMicrosPerMTok: 2_000_000,
      cachedInputMicrosPerMTok: 2_000_000,
      cacheWriteMicrosPerMTok: 2_000_000,
      hourCacheWriteMicrosPerMTok: 2_000_000,
      outputMicrosPerMTok: 8_000_000,
      longContext: [],
      mapsSearchMicros: 0,
      tiers: new Map(),
      regionalSurchargePercent: 0,
      webSearchMicros: 0,
      fileSearchMicros: 0,
      maxOutputTokens: undefined,
    });
  });

  test("lets a model alias another model's prices", () => {
    const price = { inputPerMTok: '2', outputPerMTok: '8' };
    const parsed = parsePriceTable({ date: DATE, models: { 'my-*': 'm', m: price } });
    expect(parsed.kind === 'valid' && parsed.table.prefixes[0]?.[1]).toMatchObject({
      inputMicrosPerMTok: 2_000_000,
    });
  });

  test('may be empty, in which case no model has a price', () => {
    expect(parsePriceTable({ date: DATE, models: {} }).kind).toBe('valid');
  });

  test('reads every price with up to six decimals exactly', async () => {
    await fc.assert(
      fc.property(
        fc.nat(999_999),
        fc.integer({ min: 0, max: 6 }),
        fc.nat(999_999),
        (dollars, digits, rest) => {
          const decimals = String(rest).padStart(6, '0').slice(0, digits);
          const text = digits === 0 ? String(dollars) : `${dollars}.${decimals}`;
          const parsed = parsePriceTable(tableOf({ inputPerMTok: text, outputPerMTok: '0' }));
          const micros = BigInt(dollars) * 1_000_000n + BigInt(decimals.padEnd(6, '0'));
          expect(parsed.kind === 'valid' && (parsed.table.models.get('m') as Price).inputMicrosPerMTok).toBe(
            Number(micros),
          );
        },
      ),
    );
  });
});

describe('validation of an invalid price table', () => {
  const good = { inputPerMTok: '1', outputPerMTok: '1' };

  test.each<[string, unknown, string[]]>([
    ['not an object', 3, ['']],
    ['null', null, ['']],
    ['a list', [], ['']],
    ['an empty object', {}, ['date', 'models']],
    ['an invalid date', { date: '2026-13-01', models: {} }, ['date']],
    ['models given as a list', { date: DATE, models: [good] }, ['models']],
    ['an unknown field', { date: DATE, models: {}, currency: 'EUR' }, ['currency']],
    ['a model that is a number', tableOf(1), ['models["m"]']],
    ['a model without prices', tableOf({}), ['models["m"].inputPerMTok', 'models["m"].outputPerMTok']],
    ['a price given as a number', tableOf({ ...good, inputPerMTok: 2.5 }), ['models["m"].inputPerMTok']],
    ['a negative price', tableOf({ ...good, outputPerMTok: '-1' }), ['models["m"].outputPerMTok']],
    ['an exponent', tableOf({ ...good, outputPerMTok: '1e3' }), ['models["m"].outputPerMTok']],
    [
      'seven decimals',
      tableOf({ ...good, cachedInputPerMTok: '0.0000001' }),
      ['models["m"].cachedInputPerMTok'],
    ],
    ['a price of a million', tableOf({ ...good, outputPerMTok: '1000000' }), ['models["m"].outputPerMTok']],
    ['an empty price', tableOf({ ...good, cacheWritePerMTok: '' }), ['models["m"].cacheWritePerMTok']],
    ['a null price', tableOf({ ...good, cacheWritePerMTok: null }), ['models["m"].cacheWritePerMTok']],
    ['a fractional token count', tableOf({ ...good, maxOutputTokens: 0.5 }), ['models["m"].maxOutputTokens']],
    ['a negative maximum', tableOf({ ...good, maxOutputTokens: -1 }), ['models["m"].maxOutputTokens']],
    ['an alias of a missing model', { date: DATE, models: { m: 'n' } }, ['models["m"]']],
    ['a model that aliases itself', { date: DATE, models: { m: 'm' } }, ['models["m"]']],
    ['extending an unknown table', { date: DATE, extends: 'mine', models: {} }, ['extends']],
    [
      'a long-context price without a threshold',
      tableOf({ ...good, longContext: good }),
      ['models["m"].longContext.aboveInputTokens'],
    ],
    [
      'a tier price of the wrong type',
      tableOf({ ...good, tierInputPerMTok: { flex: 1 } }),
      ['models["m"].tierInputPerMTok.flex'],
    ],
    [
      'a tier on a free model',
      tableOf({ ...good, inputPerMTok: '0', tierInputPerMTok: { flex: '1' } }),
      ['models["m"].inputPerMTok'],
    ],
    ['a misspelt field', tableOf({ ...good, inputPerMtok: '1' }), ['models["m"].inputPerMtok']],
    ['an asterisk inside a name', { date: DATE, models: { 'a*b': good } }, ['models["a*b"]']],
    ['a name with a space', { date: DATE, models: { 'a b': good } }, ['models["a b"]']],
    ['an empty name', { date: DATE, models: { '': good } }, ['models[""]']],
  ])('reports the location of the problem: %s', (_name, raw, paths) => {
    expect(pathsOf(raw)).toEqual(paths);
  });

  test('reports every problem at once, with its value and a fix', () => {
    const parsed = parsePriceTable({ date: 'today', models: { a: { inputPerMTok: 1 }, b: good } });
    expect(parsed.kind === 'invalid' && parsed.problems).toEqual([
      { path: 'date', value: '"today"', message: 'must be the date of the prices, such as "2025-11-30"' },
      {
        path: 'models["a"].inputPerMTok',
        value: '1',
        message:
          'must be a price in USD per million tokens, less than 1 million, as a string with at most six decimal places, such as "2.50"; did you mean "1.00"?',
      },
      {
        path: 'models["a"].outputPerMTok',
        value: '',
        message:
          'must be a price in USD per million tokens, less than 1 million, as a string with at most six decimal places, such as "2.50"',
      },
    ]);
  });

  test('never throws, and truncates long values', async () => {
    await fc.assert(
      fc.property(fc.anything(), (raw) => {
        const parsed = parsePriceTable(raw);
        if (parsed.kind === 'valid') return;
        expect(parsed.problems.length).toBeGreaterThan(0);
        for (const { value, message } of parsed.problems) {
          expect(value.length).toBeLessThanOrEqual(80);
          expect(message).not.toBe('');
        }
      }),
    );
  });
});
