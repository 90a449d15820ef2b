import { describe, expect, it } from 'vitest';
import { ApiKeys } from '../../../core/adaptive/target-watch.ts';

/** A key, and when it was answered. */
type Answer = readonly [key: number, atMs: number];

/** Of key 1. */
function isShortAlone(nowMs: number, roomy: readonly Answer[], short?: Answer): boolean {
  const keys = new ApiKeys();
  for (const answer of roomy) keys.hasRoom(...answer);
  if (short !== undefined) keys.isShortAlone(...short);
  return keys.isShortAlone(1, nowMs);
}

describe('a key is short alone', () => {
  const own: Answer[] = [
    [1, 1],
    [1, 2],
  ];

  it('only where another has had room', () => {
    const roomy: Answer[][] = [[], own, [[2, 0], ...own]];
    expect(roomy.map((answers) => isShortAlone(1_000, answers))).toEqual([false, false, true]);
  });

  it('for five minutes after that', () => {
    expect([300_999, 301_000].map((nowMs) => isShortAlone(nowMs, [[2, 1_000]]))).toEqual([true, false]);
  });

  it('also where it was short before', () => {
    expect(isShortAlone(1_000, [[2, 0]], [1, 500])).toBe(true);
  });

  it('not within 10 s after a third was short', () => {
    const isAloneAt = (nowMs: number): boolean => isShortAlone(nowMs, [[2, 2_000]], [3, 1_000]);
    expect([11_000, 11_001].map(isAloneAt)).toEqual([false, true]);
  });

  it('nor later, unless a call was served since', () => {
    expect(isShortAlone(60_000, [[2, 1_000]], [3, 1_000])).toBe(false);
  });
});
