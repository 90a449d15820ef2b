// Lightly used sidecars report late to a new owner. The limit is full at first and drained just before they report, so
// no spare capacity hides a unit that is released twice. The auditor checks every step.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { createRate } from './figures.ts';
import { excessOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

const LATE = [1, 2];
const ALL = [0, ...LATE];
const NETWORKS = [undefined, undefined, { lost: 50, doubled: 30, late: 50 }];

/** With this seed, the owner released too much for a sidecar that had never used the limit. */
const REGRESSION_SEEDS: [number][] = [[1_249_844_599]];

function drain(world: SharedWorld, at: number): void {
  for (let call = 0; call < 300; call++) world.call(at);
  world.run(200);
}

function changeOwner(world: SharedWorld): void {
  const { between, pick } = world.choices;
  if (between(0, 1) === 0) world.cutOff(pick(LATE));
  world.run(between(0, 30_000));
  world[pick(['stopOwner', 'stopOwner', 'killOwner'] as const)]();
  for (const at of LATE) if (between(0, 4) > 0) world.cutOff(at);
  world.run(between(0, pick([100, 5_000, MINUTE_MS])));
  world.startOwner();
}

function reportLate(world: SharedWorld, at: number): void {
  const { between, pick } = world.choices;
  world.run(between(0, pick([3_000, 15_000, 70_000])));
  if (between(0, 3) > 0) drain(world, 0);
  if (between(0, 2) === 0) drain(world, at);
  if (between(0, 5) === 0) world.restart(at);
  world.heal(at);
  world.run(between(0, 3_000));
  if (between(0, 1) === 0) for (const each of ALL) drain(world, each);
}

it.each([
  [100, 10_000],
  [300, MINUTE_MS],
  [300, 2 * MINUTE_MS],
])('a rate of %i in %i ms is never exceeded when missing sidecars report late', async (limit, windowMs) => {
  // Under `Closed`, the owner never guesses what missing sidecars have.
  const rule = createRate(limit, windowMs, { failureMode: 'Closed' });
  await fc.assert(
    fc.property(fc.noShrink(fc.nat()), (seed) => {
      const world = new SharedWorld({ seed, rule, sidecars: ALL.length, faults: NETWORKS[seed % 3] });
      for (const at of ALL) world.keepCalling(at, world.choices.pick([0.05, 0.2, 1]));
      world.run(20_000);
      for (let change = 0; change < 2; change++) {
        changeOwner(world);
        for (const at of LATE) reportLate(world, at);
      }
      expect(world.auditor.exception).toBeUndefined();
      expect(excessOf(rule, world.calls)).toBe(0);
    }),
    { numRuns: 20, examples: REGRESSION_SEEDS },
  );
});

it('sidecars that report late together cost an idle rate no more than it has refilled meanwhile', () => {
  const world = new SharedWorld({ seed: 1, rule: createRate(36_000, HOUR_MS), sidecars: 40 });
  const all = [...world.sidecars.keys()];
  world.run(1_000);
  for (const at of all) world.call(at);
  world.run(15_000);
  world.stopOwner();
  for (const at of all.slice(1)) world.cutOff(at);
  world.startOwner();
  world.run(5_000);
  for (const at of all) world.heal(at);
  world.run(2_000);
  // The rate refills 70 units in those 7 s.
  expect([...world.used.values()]).toEqual([expect.toSatisfy((used) => used <= 70)]);
});
