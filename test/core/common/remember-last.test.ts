import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { rememberLast } from '../../../core/common/remember-last.ts';

it('a memoized function returns the same results and reruns only when an argument changes', async () => {
  const argumentLists = fc.array(fc.array(fc.constantFrom('a', 'b', undefined), { maxLength: 2 }));
  await fc.assert(
    fc.property(argumentLists, (lists) => {
      let runs = 0;
      const remembered = rememberLast((...given: unknown[]) => {
        runs += 1;
        return JSON.stringify(given);
      });
      const expected = lists.map((given) => JSON.stringify(given));
      expect(lists.map((given) => remembered(...given))).toEqual(expected);
      expect(runs).toBe(expected.filter((text, at) => text !== expected[at - 1]).length);
    }),
  );
});
