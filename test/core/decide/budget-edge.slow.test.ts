// How precisely budgets are enforced, measured in calls, since one call is the best possible precision. Runs are
// seeded, and the bounds come from simulating the reservation strategies. `make sim-budgets` prints full results for
// more and larger budgets.

import { describe, expect, it } from 'vitest';
import type { Workload } from '../workloads.ts';
import { type BudgetEnd, type Law, runBudget } from './budget-run.ts';

const SEEDS = 8;
const SIZES = [20, 100, 500].flatMap((calls) => [8, 128].map((streams) => ({ calls, streams })));
/** Small budgets behave like large ones and run much faster. */
const SMALL = SIZES.slice(0, 4);

function endsOf(law: Law, workload: Workload, sizes: typeof SIZES, seeds = SEEDS): readonly BudgetEnd[] {
  return sizes.flatMap((size) =>
    Array.from({ length: seeds }, (_, seed) => runBudget({ law, workload, ...size, seed: seed + 1 })),
  );
}

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(share * values.length)] ?? Number.NaN;
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, each) => sum + each, 0) / values.length;
}

describe('a budget with learned reservations that is exhausted by concurrent streams', () => {
  it.each([
    { workload: 'code', most: 3.5, mean: 0.5, sizes: SMALL },
    { workload: 'chat', most: 3.5, mean: 0.5, sizes: SIZES },
    { workload: 'agent', most: 3.5, mean: 0.5, sizes: SMALL },
    { workload: 'thinking', most: 7, mean: 1.5, sizes: SMALL },
    { workload: 'essays', most: 30, mean: 9, sizes: SMALL },
    { workload: 'mixed', most: 30, mean: 9, sizes: SIZES },
  ] as const)(
    'overshoots by at most $most average calls and denies no call early ($workload workload)',
    ({ workload, most, mean, sizes }) => {
      const ends = endsOf('Learned', workload, sizes);
      const over = ends.map((end) => end.over);
      expect(quantile(over, 0.95)).toBeLessThanOrEqual(most);
      expect(quantile(over, 0.05)).toBeGreaterThanOrEqual(-1);
      expect(Math.abs(meanOf(over))).toBeLessThanOrEqual(mean);
      expect(ends.filter(({ falseDenials, cut }) => falseDenials + cut > 0)).toEqual([]);
    },
  );
});

describe('a strict budget exhausted by concurrent streams', () => {
  it.each(['code', 'chat', 'agent', 'thinking', 'essays', 'mixed'] as const)(
    'is never exceeded, leaves at most 3 average calls unspent, and truncates few responses (%s workload)',
    (workload) => {
      const ends = endsOf('Strict', workload, SMALL, 6);
      const over = ends.map((end) => end.over);
      expect(Math.max(...over)).toBeLessThanOrEqual(0);
      expect(quantile(over, 0.05)).toBeGreaterThanOrEqual(-3);
      expect(meanOf(ends.map(({ cut }) => cut))).toBeLessThanOrEqual(1.5);
    },
  );
});

describe('a budget of 100 calls for 128 streams', () => {
  it('would be exceeded if calls were charged only on completion, and underused if they reserved the maximum output', () => {
    const size = [{ calls: 100, streams: 128 }];
    const meanOver = (law: Law): number => meanOf(endsOf(law, 'agent', size).map(({ over }) => over));
    expect(meanOver('afterwards')).toBeGreaterThan(50);
    expect(meanOver('maximum')).toBeLessThan(-50);
    for (const law of ['Learned', 'Strict'] as const) expect(Math.abs(meanOver(law))).toBeLessThan(1.5);
  });
});
