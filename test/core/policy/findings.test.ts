import { describe, expect, it } from 'vitest';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { placesOf, problemsOf, withDollars, withLimit, withRate, withSpec } from './policies.ts';

const fixesOf = (document: unknown) =>
  problemsOf(parsePolicy(document)).map(({ message }) => /; did you mean (.*)\?$/.exec(message)?.[1]);

describe('a value in the wrong format is rejected with a suggested spelling', () => {
  it.each([
    ['10K', '10k'],
    ['10,000', '10k'],
    ['1,00,000', '100k'],
    ['10 000', '10k'],
    ['1.5M', '1500k'],
    ['1,5M', '1500k'],
    ['1.1k', '1100'],
    ['1.000.000', '1M'],
    ['2 million', '2M'],
    ['50k tokens', '50k'],
    ['1e6', '1M'],
    ['10.000', '10k or 10'],
    ['2.5', undefined],
    ['many', undefined],
  ])('for the amount %s', (limit, fix) => expect(fixesOf(withRate({ limit }))).toEqual([fix]));

  it.each([
    ['$5.00', '"5.00"'],
    ['5 USD', '"5.00"'],
    ['$1,000.50', '"1000.50"'],
    ['1.000,50', '"1000.50"'],
    ['5,50', '"5.50"'],
    ['“25.00”', '"25.00"'],
    ['2k', '"2000.00"'],
    [0.07, '"0.07"'],
    ['€5', undefined],
  ])('for the dollar amount %s', (limit, fix) => expect(fixesOf(withDollars(limit))).toEqual([fix]));

  it.each([
    ['1d', '24h'],
    ['1min', '1m'],
    ['1H', '1h'],
    ['1.5 hours', '1h30m'],
    ['1h 30m', '1h30m'],
    ['1h30', '1h30m'],
    ['PT90M', '1h30m'],
    ['P1DT2H', '26h'],
    ['per day', '24h'],
    ['1w', '168h'],
    ['1:30', '1h30m or 1m30s'],
    [60, '1m or 1h'],
    ['soon', undefined],
  ])('for the duration %s', (window, fix) => expect(fixesOf(withRate({ window }))).toEqual([fix]));

  it('for an integer', () => {
    const limit = { unit: 'Concurrency', rates: undefined, max: '1K', warnAt: ['80%'] };
    expect(fixesOf(withLimit(limit))).toEqual(['1000', '80']);
  });
});

it('parses "10.000" as ten dollars, with a warning', () => {
  expect(parsePolicy(withDollars('10.000'))).toMatchObject({
    policy: { limits: [{ bound: { rates: [{ limit: 10_000_000 }] } }] },
    warnings: [expect.stringMatching(/is interpreted as "10.00".*or "10000.00"/)],
  });
});

it('also reports errors nested under misspelt fields, using the paths as written', () => {
  const limts = [{ name: 'a', unit: 'Request', ratse: [{ limit: '10K', windw: '1d' }] }];
  expect(placesOf(parsePolicy(withSpec({ limits: undefined, limts })))).toEqual([
    'spec.limts',
    'spec.limts[0].unit',
    'spec.limts[0].ratse',
    'spec.limts[0].ratse[0].limit',
    'spec.limts[0].ratse[0].windw',
    'spec.limts[0].ratse[0].windw',
  ]);
});
