// Limits must hold for any tuning values. Each owner and each sidecar of a run gets values of its own, as after an
// upgrade, and the simulation asserts its equations after every step.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { OWNER_TUNING } from '../../../core/lease/owner/tuning.ts';
import { SIDECAR_TUNING } from '../../../core/lease/sidecar/tuning.ts';
import { type Choices, createChoices } from '../../../scripts/corpus/random.ts';
import { FAULTY_LIMITS, runFaultyClusters, runFaultySlots, runFaultyWorld } from './faulty-world.ts';
import { createRate } from './figures.ts';
import { allowedOf, excessOf, mostAtOnce, unitsOf } from './meter.ts';
import { SharedWorld, type WorldOptions } from './shared-world.ts';

/** Scales every number by a factor from 1/8 to 8. Fractions stay at most 1, and whole numbers stay whole and above 1. */
function varied<Values extends object>(values: Values, choices: Choices): Values {
  const vary = (value: number): number => {
    const scaled = value * 2 ** (choices.between(-300, 300) / 100);
    if (value < 1) return Math.min(1, scaled);
    return Number.isInteger(value) ? Math.max(2, Math.round(scaled)) : scaled;
  };
  const entries = Object.entries(values).map(([name, value]) => [
    name,
    typeof value === 'number' ? vary(value) : varied(value, choices),
  ]);
  return Object.fromEntries(entries);
}

/** Runs `check` with a few seeds, each with random tuning. `make fuzz` tries others. */
async function forRandomTunings(
  check: (seed: number, tuning: WorldOptions['tuning']) => void,
  regressionSeeds: readonly number[] = [],
): Promise<void> {
  const property = fc.property(fc.noShrink(fc.nat()), (seed) => {
    const choices = createChoices(seed + 1);
    check(seed, {
      owner: () => varied(OWNER_TUNING, choices),
      sidecar: () => varied(SIDECAR_TUNING, choices),
    });
  });
  await fc.assert(property, {
    numRuns: Number(process.env.TUNINGS ?? 3) + regressionSeeds.length,
    examples: regressionSeeds.map((seed): [number] => [seed]),
  });
}

/** With this seed, one sidecar has the whole rate as its fallback allowance, and its clock is 0.05 % fast. */
const WHOLE_RATE_ON_FAST_CLOCK = 3;

describe('with random tuning parameters and faults', () => {
  it.each(Object.entries(FAULTY_LIMITS))('%s is not exceeded', async (_, limit) => {
    await forRandomTunings(
      (seed, tuning) => {
        const { world, rule, story } = runFaultyWorld(limit, seed, { tuning });
        expect(allowedOf(world.calls).length).toBeGreaterThan(0);
        expect(excessOf(rule, world.calls), story.join('\n')).toBe(0);
      },
      [WHOLE_RATE_ON_FAST_CLOCK],
    );
  });

  it('a concurrency limit is not exceeded', async () => {
    await forRandomTunings((seed, tuning) => {
      const { world, max, deaths } = runFaultySlots(seed, { tuning });
      expect(mostAtOnce(world.calls, deaths)).toBeLessThanOrEqual(max);
    });
  });

  it('a multi-cluster budget is not exceeded in any period', async () => {
    await forRandomTunings((seed, tuning) => {
      const { world, rule } = runFaultyClusters(seed, { tuning });
      // A grant that is in transit when a period ends belongs to that period.
      const periods = Map.groupBy(
        allowedOf(world.calls),
        ({ atMs, hasAsked }) => atMs - (hasAsked ? 60 : 0) < HOUR_MS,
      );
      expect(Math.max(...Array.from(periods.values(), unitsOf))).toBeLessThanOrEqual(rule.quota);
    });
  });

  it('a contended rate, which is served in rounds, is not exceeded', async () => {
    await forRandomTunings((seed, tuning) => {
      const rule = createRate(300, 1_000, { failureMode: 'Closed' });
      const world = new SharedWorld({
        seed,
        rule,
        sidecars: 40,
        tuning,
        faults: { lost: 20, doubled: 20, late: 10 },
      });
      for (const at of world.sidecars.keys())
        world.keepCalling(at, 25, () => ({ by: { agent: `a${at % 3}` } }));
      world.run(3_000);
      for (const at of [0, 1, 2]) world.cutOff(at);
      world.run(2_500);
      expect(allowedOf(world.calls).length).toBeGreaterThan(0);
      expect(excessOf(rule, world.calls)).toBe(0);
    });
  });
});
