import { expect, it } from 'vitest';
import { shareFairly } from '../../../examples/cluster/fair-share.ts';

it.each<[rule: string, wanted: number[], amount: number, shares: number[]]>([
  ['every caller gets its demand when there is enough capacity', [3, 1], 10, [3, 1]],
  ['a greedy caller gets no more than the others', [100, 9, 9], 12, [4, 4, 4]],
  ['capacity that light callers leave unused goes to the others', [100, 1, 9], 13, [6, 1, 6]],
])('%s', (_rule, wanted, amount, shares) => {
  expect(shareFairly(wanted, amount)).toEqual(shares);
});
