import { expect, it } from 'vitest';
import { type Arrived, excessOf } from '../../examples/provider/excess.ts';

/** A burst of two, refilled at one per second. */
const ALLOWED = { burst: 2, perSecond: 1 };

const quick = (...timesMs: readonly number[]): Arrived[] =>
  timesMs.map((ms) => ({ sentMs: ms, arrivedMs: ms }));

it.each([
  ['exactly the limit', quick(0, 0, 1_000, 2_000), 0],
  ['one extra call in a burst', quick(0, 0, 0), 1],
  ['two extra calls in the middle of the run', quick(0, 5_000, 5_000, 5_500, 5_900, 9_000), 2],
  [
    'a call that may have been allowed long before it arrived',
    [...quick(9_000, 9_000), { sentMs: 0, arrivedMs: 9_000 }],
    0,
  ],
])('counts the excess calls correctly for: %s', (_, calls, excess) => {
  expect(excessOf(calls, ALLOWED)).toBe(excess);
});
