import { describe, expect, it } from 'vitest';
import { LoneFailures } from '../../../core/adaptive/lone-failures.ts';

/** An API key and the time of its response. */
type Answer = readonly [key: number, atMs: number];

/** Returns whether key 1 is the only key that is low on quota. */
function isShortAlone(nowMs: number, roomy: readonly Answer[], short?: Answer): boolean {
  const keys = new LoneFailures();
  for (const answer of roomy) keys.served(...answer);
  if (short !== undefined) keys.failsAlone(...short);
  return keys.failsAlone(1, nowMs);
}

describe('a quota shortage is attributed to one API key instead of the whole provider', () => {
  const own: Answer[] = [
    [1, 1],
    [1, 2],
  ];

  it('only if another key had quota left', () => {
    const roomy: Answer[][] = [[], own, [[2, 0], ...own]];
    expect(roomy.map((answers) => isShortAlone(1_000, answers))).toEqual([false, false, true]);
  });

  it('for five minutes after another key had quota left', () => {
    expect([300_999, 301_000].map((nowMs) => isShortAlone(nowMs, [[2, 1_000]]))).toEqual([true, false]);
  });

  it('even if the key that has quota left ran low earlier', () => {
    expect(isShortAlone(1_000, [[2, 0]], [1, 500])).toBe(true);
  });

  it('unless a third key ran low in the last 10 s', () => {
    const isAloneAt = (nowMs: number): boolean => isShortAlone(nowMs, [[2, 2_000]], [3, 1_000]);
    expect([11_000, 11_001].map(isAloneAt)).toEqual([false, true]);
  });

  it('only if a call was served after a third key ran low', () => {
    expect(isShortAlone(60_000, [[2, 1_000]], [3, 1_000])).toBe(false);
  });
});
