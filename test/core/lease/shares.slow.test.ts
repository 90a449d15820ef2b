import { describe, expect, it } from 'vitest';
import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { createRule } from '../sample-rules.ts';
import {
  createBudget,
  createRate,
  dollars,
  evenly,
  measureBudget,
  measureConnected,
  RATES,
} from './figures.ts';
import { allowedOf, excessOf, unitsOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

describe.each([
  ['40 calls/s', { alone: 0.4, lightAlone: 0.98, unfair: 0.05, reportsPerS: 6.5 }],
  ['100 calls/min', { alone: 0.8, lightAlone: 0.98, unfair: 0.01, reportsPerS: 0.55 }],
  ['1M tokens/min', { alone: 0.8, lightAlone: 0.95, unfair: 0.01, reportsPerS: 0.85 }],
] as const)('ten sidecars under %s', (name, target) => {
  it('share the full limit fairly, with few messages, when demand is three times the limit', () => {
    const { over, used, alone, unfair, reportsPerS } = measureConnected(RATES[name], evenly(10, 3), 1);
    expect(over).toBe(0);
    expect(used).toBeGreaterThan(0.98);
    expect(alone).toBeGreaterThan(target.alone);
    expect(unfair).toBeLessThan(target.unfair);
    expect(reportsPerS).toBeLessThan(target.reportsPerS);
  });

  it('decide almost all calls locally under light load', () => {
    const { passed, alone } = measureConnected(RATES[name], evenly(10, 0.3), 1);
    expect(passed).toBe(1);
    expect(alone).toBeGreaterThan(target.lightAlone);
  });
});

it('under a limit of 40 calls a second, a sidecar that demands 180 gets all capacity left by three sidecars that demand 7', () => {
  const { used, unfair } = measureConnected(RATES['40 calls/s'], [4.5, 0.175, 0.175, 0.175], 1);
  expect(used).toBeGreaterThan(0.98);
  expect(unfair).toBeLessThan(0.02);
});

it('sidecars can share a bucket whose fill time is not a whole number of milliseconds', () => {
  const rule = createRule({ shape: { capacity: 10, limit: 3, windowMs: 1_000 } });
  const { over, used } = measureConnected({ rule, cost: () => 1 }, evenly(3, 3), 1);
  expect(over).toBe(0);
  expect(used).toBeGreaterThan(0.9);
});

it('idle sidecars report every 10 s, even under a per-second limit', () => {
  const world = new SharedWorld({ seed: 1, rule: RATES['40 calls/s'].rule, sidecars: 50 });
  world.run(25_000);
  const before = world.reports;
  world.run(20_000);
  expect(world.reports - before).toBeLessThanOrEqual(2 * 50);
});

it('a budget denies no call until it is nearly exhausted', () => {
  const { over, left, leftAtDenial } = measureBudget(dollars(50), 3, 1);
  expect(over).toBe(0);
  expect(left).toBeLessThan(0.3);
  expect(leftAtDenial).toBeLessThan(3);
});

describe('settling', () => {
  it('never refunds more than the bucket has room for', () => {
    const rule = createRate(100, 10_000);
    const world = new SharedWorld({ seed: 1, rule, sidecars: 1 });
    world.run(1_000);
    world.call(0);
    world.run(5_000);
    world.call(0, { units: 85, used: 1, lastsMs: 20_000 });
    expect(world.calls.at(-1)).toMatchObject({ cameMs: 6_000, reason: '', hasAsked: false });
    world.run(20_001);
    world.keepCalling(0, 500);
    expect(allowedOf(world.run(3_000)).length).toBeGreaterThan(100);
    expect(excessOf(rule, world.calls)).toBe(0);
  });

  it.each(['its owner', 'no owner'])(
    "always charges the part of a call's cost that exceeds its share (with %s)",
    (owner) => {
      const world = new SharedWorld({ seed: 1, rule: createBudget(6_400), sidecars: 2 });
      world.run(1_000);
      world.call(0, { units: 10 });
      world.run(5_000);
      if (owner === 'no owner') world.killOwner();
      world.call(0, { units: 10, used: 5_000, lastsMs: 15_000 });
      world.run(30_000);
      if (owner === 'no owner') world.startOwner();
      world.run(5_000);
      world.keepCalling(1, 20, () => ({ units: 10 }));
      world.run(30_000);
      expect(unitsOf(allowedOf(world.calls))).toBeLessThanOrEqual(6_400);
      expect(unitsOf(allowedOf(world.calls))).toBeGreaterThanOrEqual(6_300);
    },
  );
});

describe.each([
  ['a rate', (limit: number) => createRate(limit, HOUR_MS)],
  ['a budget', createBudget],
])('a sidecar on stale policies with a large share of %s', (_, create) => {
  it.each([
    ['lowered', create(10), 10],
    ['removed', undefined, 0],
  ])('returns the share within 1.5 s after the limit is %s', (_how, rule, most) => {
    const owner = { budgetShares: 'large' } as const;
    const world = new SharedWorld({ seed: 1, rule: create(10_000), sidecars: 1, owner });
    world.run(1_000);
    world.call(0);
    world.run(5_000);
    world.edit(rule, []);
    world.run(1_500);
    world.keepCalling(0, 5);
    const calls = world.run(MINUTE_MS);
    expect(calls.length).toBeGreaterThan(200);
    expect(allowedOf(calls).length).toBeLessThanOrEqual(most);
    expect(allowedOf(calls).length).toBeGreaterThanOrEqual(most - 1);
  });
});

it.each([1_000, MINUTE_MS])(
  'ten sidecars together stay within a lowered rate 1.5 s after the change (window of %i ms)',
  (windowMs) => {
    const world = new SharedWorld({ seed: 1, rule: createRate(1_000, windowMs), sidecars: 10 });
    const all = [...world.sidecars.keys()];
    world.run(1_000);
    for (const at of all) world.call(at);
    world.run(20_000);
    const lowered = createRate(100, windowMs);
    world.edit(lowered, all);
    world.run(1_500);
    for (const at of all) world.keepCalling(at, 200);
    const calls = world.run(1_000);
    expect(excessOf(lowered, calls)).toBe(0);
    expect(allowedOf(calls).length).toBeGreaterThan(80);
  },
);

it.each([
  ['was lowered', (world: SharedWorld) => world.edit(createBudget(4_000), [1, 2])],
  ['was overrun by a call', (world: SharedWorld) => world.call(2, { used: 20_000 })],
])("a disconnected sidecar's share is not leased to others after the budget %s", (_, useUp) => {
  const world = new SharedWorld({ seed: 1, rule: createBudget(10_000), sidecars: 3 });
  world.run(1_000);
  for (const at of [0, 1, 2]) world.call(at, { used: 1_500 });
  world.run(10_000);
  world.cutOff(0);
  world.run(15_000);
  useUp(world);
  world.run(5_000);
  world.keepCalling(1, 0.5);
  const calls = world.run(MINUTE_MS);
  expect(calls.length).toBeGreaterThan(10);
  expect(allowedOf(calls)).toEqual([]);
});
