import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import { WindowSums, type WindowUsage } from '../../../core/suggest/usage-profile.ts';
import { amounts } from '../sample-rules.ts';

type Shown = readonly [key: string, requests: number, atOnce: number];

function createSums(windowMs: number, maxKeys = 1_000): { sums: WindowSums; taken: Shown[] } {
  const taken: Shown[] = [];
  const sums = new WindowSums(windowMs, maxKeys, ({ key, used }: WindowUsage) =>
    taken.push([key, used[UNIT_INDEX.Requests] ?? 0, used[UNIT_INDEX.Concurrency] ?? 0]),
  );
  return { sums, taken };
}

describe('sums over windows', () => {
  it('match a brute-force sum per window, or the maximum for concurrency', async () => {
    const calls = fc.array(
      fc.record({
        atMs: fc.nat(100),
        key: fc.constantFrom('a', 'b', 'c'),
        requests: fc.nat(5),
        atOnce: fc.nat(5),
      }),
    );
    await fc.assert(
      fc.property(calls, (unsorted) => {
        const sorted = unsorted.toSorted((a, b) => a.atMs - b.atMs);
        const { sums, taken } = createSums(10);
        for (const { key, atMs, requests, atOnce } of sorted)
          sums.add({ group: 'g', key }, atMs, amounts({ Requests: requests, Concurrency: atOnce }));
        sums.finish();
        const expected: Shown[] = [];
        for (let window = 0; window <= 10; window++) {
          const inside = sorted.filter(({ atMs }) => Math.floor(atMs / 10) === window);
          for (const key of new Set(inside.map((call) => call.key))) {
            const own = inside.filter((call) => call.key === key);
            const requests = own.reduce((sum, call) => sum + call.requests, 0);
            expected.push([key, requests, Math.max(...own.map((call) => call.atOnce))]);
          }
        }
        expect(taken).toEqual(expected);
      }),
    );
  });

  it('drop keys beyond the maximum number of keys, and report that keys were dropped', () => {
    const { sums, taken } = createSums(10, 2);
    const added = ['a', 'b', 'c', 'a'].map((key) =>
      sums.add({ group: 'g', key }, 0, amounts({ Requests: 1 })),
    );
    expect(added).toEqual([true, true, false, true]);
    expect(sums.add({ group: 'g', key: 'c' }, 10, amounts({ Requests: 1 }))).toBe(true);
    sums.finish();
    expect(taken.map(([key, requests]) => [key, requests])).toEqual([
      ['a', 2],
      ['b', 1],
      ['c', 1],
    ]);
  });

  it('count a late call in the current window', () => {
    const { sums, taken } = createSums(10);
    for (const atMs of [15, 9]) sums.add({ group: 'g', key: 'a' }, atMs, amounts({ Requests: 1 }));
    sums.finish();
    expect(taken).toEqual([['a', 2, 0]]);
  });
});
