import { describe, expect, it } from 'vitest';
import {
  aboutUsd,
  exactAmount,
  figure,
  parseField,
  percent,
  usd,
} from '../../../web/browser/words/amounts.ts';
import { expectation, type Month, monthSentence } from '../../../web/browser/words/month.ts';

describe('amounts', () => {
  it.each([
    [0, '$0.00'],
    [1, '$0.000001'],
    [4_249, '$0.0042'],
    [50_000, '$0.05'],
    [99_999, '$0.10'],
    [1_137_634_000, '$1,137.63'],
  ])('are shown as zero only if exactly zero: %d millionths are %s', (micros, text) => {
    expect(usd(micros)).toBe(text);
  });

  it.each([
    [0, '$0'],
    [4_249, '$0.004'],
    [7_400_000, '$7'],
    [34_600_000, '$35'],
    [2_637_000_000, '$2,650'],
  ])('round a forecast of %d millionths to %s', (micros, text) => {
    expect(aboutUsd(micros)).toBe(text);
  });

  it('have a rounded format and an exact format', () => {
    expect([
      figure('TotalTokens', 1_234_567),
      figure('TotalTokens', 500_000),
      figure('ComputeSeconds', 1_500),
    ]).toEqual(['1.23M', '500k', '1.5']);
    expect([
      exactAmount('TotalTokens', 1_234_567),
      exactAmount('USD', 125_000),
      exactAmount('Requests', 1),
    ]).toEqual(['1,234,567 tokens', '$0.125', '1 call']);
  });

  it.each([
    ['USD', '5', 5_000_000],
    ['USD', ' $1,200.50 ', 1_200_500_000],
    ['USD', '.07', 70_000],
    ['TotalTokens', '1.1M', 1_100_000],
  ] as const)('in %s can be entered as "%s"', (unit, text, steps) => {
    expect(parseField(unit, text)).toBe(steps);
  });

  it.each(['', '0', '-5', '5,00', '0,500', '1e3', 'five', '0.0000001', '1001M', '9'.repeat(20)])(
    'are not parsed from the ambiguous or invalid input "%s"',
    (text) => {
      expect(parseField('USD', text)).toBeUndefined();
    },
  );

  it('have a percentage even if nothing was spent', () => {
    expect([percent(0, 0), percent(1, 1e6), percent(74, 1_000), percent(9_996, 1e5)]).toEqual([
      '0 %',
      '<0.1 %',
      '7.4 %',
      '10 %',
    ]);
  });
});

describe('the monthly forecast', () => {
  const dollars = (...all: number[]): number[] => all.map((each) => 1e6 * each);
  const forecast = {
    low: dollars(2_000, 2_200, 2_400),
    mid: dollars(2_000, 2_300, 2_600),
    high: dollars(2_000, 2_450, 2_850),
  };
  const monthWith = (budget: number | null): Month => ({
    // Use the local time zone, because the server returns this in the browser's zone.
    from: new Date(2026, 11).toISOString(),
    to: new Date(2027, 0).toISOString(),
    spent: 1_900e6,
    days: new Array(29).fill(0),
    forecast,
    budget: budget && 1e6 * budget,
  });

  it.each([
    [null, 'December will cost about $2,600.', '$2,400 – 2,850', 'an 80% chance'],
    [3_010, 'December will cost about $2,600; its budget is $3,010.', '$2,400 – 2,850', 'an 80% chance'],
    [
      2_700,
      'December will cost about $2,600; its budget is $2,700.',
      '$2,400 – 2,700',
      'may run out as early as 31 December',
    ],
    [
      2_250,
      'December’s budget of $2,250 will run out around 30 December.',
      '$2,250',
      'around 30 December; calls will then be denied. Without the budget, December would cost $2,400 – 2,850.',
    ],
    [1_900, 'December’s budget of $1,900 is used up.', '$1,900', 'is used up, so calls are denied'],
  ])('is capped at the budget (%s)', (budget, sentence, figure, caption) => {
    expect(monthSentence(monthWith(budget))).toBe(sentence);
    expect(expectation(monthWith(budget), forecast)).toEqual({
      figure,
      caption: expect.stringContaining(caption),
    });
  });
});
