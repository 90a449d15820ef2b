import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { pairwise } from './sample.ts';

const FIELDS = ['a', 'b', 'c', 'd'] as const;
const value = fc.integer({ min: 0, max: 2 });

it('a pairwise sample has every pair of values that any case has', async () => {
  const anyCase = fc.record({ a: value, b: value, c: value, d: value }, { requiredKeys: ['a', 'b'] });
  await fc.assert(
    fc.property(fc.array(anyCase, { maxLength: 40, size: 'max' }), (cases) => {
      const chosen = pairwise(cases);
      const isCovered = (each: (typeof cases)[number]) =>
        FIELDS.every((x) =>
          FIELDS.every((y) => chosen.some((one) => one[x] === each[x] && one[y] === each[y])),
        );
      expect(cases.filter((each) => !isCovered(each))).toEqual([]);
    }),
  );
});

it('a pairwise sample of four fields with three values each has at most 12 of the 81 cases', () => {
  const cases = Array.from({ length: 81 }, (_, at) => ({ ...[...at.toString(3).padStart(4, '0')] }));
  expect(pairwise(cases).length).toBeLessThanOrEqual(12);
});
