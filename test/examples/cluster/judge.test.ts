import { describe, expect, it } from 'vitest';
import { judge, type Period } from '../../../examples/cluster/judge.ts';

/** Ten calls per second with a burst of ten, for ten seconds. */
const PERIOD: Period = { terms: [{ fromMs: 1_000, perSecond: 10 }], endMs: 11_000, travelMs: 0 };

/** Evenly spaced call times. */
function calls(count: number, fromMs: number, everyMs: number): number[] {
  return Array.from({ length: count }, (_, i) => fromMs + i * everyMs);
}

describe('a limit', () => {
  it.each<[rule: string, arrivalsMs: number[], over: number]>([
    ['passes when it is fully used but not exceeded', [...calls(10, 1_000, 0), ...calls(100, 1_100, 100)], 0],
    ['allows its burst again after a pause', [...calls(10, 1_000, 0), ...calls(10, 2_000, 0)], 0],
    ['is exceeded by a larger burst, even if the total is small', calls(13, 5_000, 0), 3],
    ['is exceeded by a higher rate', calls(200, 1_000, 50), 90],
  ])('%s', (_rule, arrivalsMs, over) => {
    expect(judge(arrivalsMs, PERIOD)).toEqual({ allowed: 110, over });
  });

  it('applies a lowered amount from the time of the change', () => {
    const lowered: Period = { ...PERIOD, terms: [PERIOD.terms[0], { fromMs: 6_000, perSecond: 5 }] };
    expect(judge(calls(5, 6_000, 0), lowered)).toEqual({ allowed: 85, over: 0 });
    expect(judge(calls(10, 6_000, 0), lowered)).toEqual({ allowed: 85, over: 5 });
  });

  it('is not exceeded by calls that were allowed in time and arrived late', () => {
    expect(judge(calls(13, 5_000, 0), { ...PERIOD, travelMs: 200 }).over).toBe(1);
  });
});
