import { expect, it } from 'vitest';
import { toDollars, toRoundedUsd } from '../../../core/call/dollars.ts';

it.each([
  [0, '$0.00'],
  [1_006_868, '$1.01'],
  [46_510, '$0.05'],
  [1_234_500_000, '$1,234.50'],
  [-2_499_000, '-$2.50'],
  [275, '$0.000275'],
  [-6_868, '-$0.006868'],
])('%d micro-dollars have two decimals, unless they are less than a cent', (micros, shown) => {
  expect(toDollars(micros)).toBe(shown);
});

it('two different amounts that are compared never look equal', () => {
  const both = [46_510, 47_000];
  expect(both.map((micros) => toRoundedUsd(micros, both))).toEqual(['0.04651', '0.047']);
  expect(toRoundedUsd(46_510, [46_510, 131_268])).toBe('0.05');
});
