import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { saveStepOf } from '../../../core/key/durable-usage.ts';
import { createRule } from '../sample-rules.ts';
import { type MeteredCall, ReserveWorld, type WorldOptions } from './reserve-world.ts';

const BAD = { lost: 50, doubled: 50, late: 20 };

const calls = createRule({ limit: 'calls', shape: { capacity: 30, limit: 60, windowMs: 1_000 } });
const slots = createRule({
  limit: 'slots',
  unit: 'Concurrency',
  shape: { capacity: 20, limit: 0, windowMs: 0 },
});
const budget = createRule({
  limit: 'budget',
  unit: 'TotalTokens',
  shape: {
    capacity: 100_000,
    limit: 100_000,
    windowMs: BUDGET_WINDOW_MS,
    calendar: { period: 'Day', timeZone: 'UTC' },
  },
});

function run(given: Partial<WorldOptions>, ms: number): ReserveWorld {
  const world = new ReserveWorld({
    seed: 1,
    rules: [calls],
    sidecars: 4,
    faults: BAD,
    callsPerS: 180,
    maxTokens: 100,
    maxHoldMs: 0,
    crashEveryMs: Number.POSITIVE_INFINITY,
    ...given,
  });
  world.run(ms);
  return world;
}

/** The maximum overshoot relative to a single bucket with these parameters. */
function excessOf(
  { capacity, limit, windowMs }: typeof calls.shape,
  admitted: readonly MeteredCall[],
): number {
  let level = capacity;
  let lastMs = 0;
  let excess = 0;
  for (const { atMs } of admitted) {
    level = Math.min(capacity, level + ((atMs - lastMs) * limit) / windowMs) - 1;
    lastMs = atMs;
    excess = Math.max(excess, -level);
  }
  return excess;
}

/** Four seeds that `make fuzz` varies, and three regression seeds. */
const seeds = [...(await fc.sample(fc.integer({ min: 100, max: 1e6 }), { numRuns: 4 })), 15, 21, 27];

describe('a shared rate enforced through reserve requests', () => {
  it.each(seeds)('is well utilized and never exceeded under network faults (seed %i)', (seed) => {
    const world = run({ seed }, 30_000);
    expect(excessOf(calls.shape, world.calls)).toBeLessThan(1e-6);
    expect(world.calls.length).toBeGreaterThan(0.9 * 30 * 60);
  });

  // The second bucket takes 30 s to fill, so a new owner cannot know its level.
  it.each(
    seeds.flatMap((seed) => [
      { seed, capacity: 30, limit: 60 },
      { seed, capacity: 300, limit: 10 },
    ]),
  )(
    'is never exceeded when owners crash (burst $capacity, $limit a second, seed $seed)',
    ({ seed, capacity, limit }) => {
      const rule = createRule({ shape: { capacity, limit, windowMs: 1_000 } });
      const world = run({ seed, rules: [rule], crashEveryMs: 12_000 }, 60_000);
      expect(excessOf(rule.shape, world.calls)).toBeLessThan(1e-6);
      expect(world.calls.length).toBeGreaterThan(0.4 * 60 * limit);
    },
  );
});

describe('concurrency slots granted through reserve requests', () => {
  it.each(seeds)('never exceed the maximum, even when owners crash (seed %i)', (seed) => {
    const world = run({ seed, rules: [slots], crashEveryMs: 15_000, callsPerS: 60 }, 60_000);
    const changes = world.calls.flatMap(({ atMs, endedMs = Number.POSITIVE_INFINITY }) => [
      { atMs, by: 1 },
      { atMs: endedMs, by: -1 },
    ]);
    changes.sort((a, b) => a.atMs - b.atMs || a.by - b.by);
    let running = 0;
    let most = 0;
    for (const { by } of changes) {
      running += by;
      most = Math.max(most, running);
    }
    expect(most).toBeLessThanOrEqual(20);
    expect(most).toBeGreaterThan(15);
  });
});

describe('a slot', () => {
  it.each(seeds)(
    'is released when its call ends, even if its reserve request was duplicated (seed %i)',
    (seed) => {
      const faults = { lost: 100, doubled: 500, late: 300 };
      const { calls: admitted } = run({ seed, rules: [slots], faults, callsPerS: 60 }, 80_000);
      const between = (fromMs: number, toMs: number) =>
        admitted.filter(({ atMs }) => atMs >= fromMs && atMs < toMs).length;
      expect(between(50_000, 80_000)).toBeGreaterThan(0.8 * between(10_000, 40_000));
    },
  );
});

describe('a shared budget enforced through reserve requests', () => {
  it.each(seeds)(
    'is never overspent, and a crash loses at most one save step plus open reservations (seed %i)',
    (seed) => {
      const world = run({ seed, rules: [budget], crashEveryMs: 12_000, callsPerS: 150 }, 60_000);
      const used = world.calls.reduce((sum, call) => sum + call.used, 0);
      expect(used).toBeLessThanOrEqual(budget.shape.capacity);
      const lost = world.reservedAtCrashes + world.crashes * saveStepOf(budget.shape.capacity);
      expect(used).toBeGreaterThan(budget.shape.capacity - lost - 100);
    },
  );
});
