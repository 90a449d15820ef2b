// Hundreds of sidecars under one hot limit, with an owner that needs time for each report.

import { describe, expect, it } from 'vitest';
import { createRate, evenly, measureConnected } from './figures.ts';
import { allowedOf } from './meter.ts';
import { SharedWorld } from './shared-world.ts';

const SIDECARS = 100;
const one = (): number => 1;

it.each([
  ['Deny', 0],
  ['Hold', 2_000],
])(
  'a hundred sidecars share a saturated limit fully and fairly, with few reports, under %s',
  (_, maxWaitMs) => {
    const limit = { rule: createRate(300, 1_000, { maxWaitMs }), cost: one };
    const { over, used, unfair, reportsPerS } = measureConnected(limit, evenly(SIDECARS, 3), 1);
    expect(over).toBe(0);
    expect(used).toBeGreaterThan(0.98);
    expect(unfair).toBeLessThan(0.02);
    expect(reportsPerS).toBeLessThan(2.7);
  },
);

it('a hundred sidecars do not release their held calls in synchronized bursts', () => {
  const world = new SharedWorld({
    seed: 4,
    rule: createRate(300, 1_000, { maxWaitMs: 2_000 }),
    sidecars: SIDECARS,
  });
  for (let at = 0; at < SIDECARS; at++) world.keepCalling(at, 9);
  world.run(10_000);
  const perSecond = Array.from({ length: 8 }, () => allowedOf(world.run(1_000)).length);
  expect(Math.max(...perSecond) - Math.min(...perSecond)).toBeLessThan(150);
});

it('an owner limited to two reports per second per sidecar still allows most of the limit', () => {
  const limit = { rule: createRate(300, 1_000, { maxWaitMs: 2_000 }), cost: one, reportMs: 5 };
  const { over, used } = measureConnected(limit, evenly(SIDECARS, 3), 1);
  expect(over).toBe(0);
  expect(used).toBeGreaterThan(0.8);
});

it('one greedy sidecar gets the capacity that the others leave unused', () => {
  const limit = { rule: createRate(300, 1_000), cost: one };
  const { used, unfair } = measureConnected(limit, [2.7, ...evenly(SIDECARS - 1, 0.8)], 1);
  expect(used).toBeGreaterThan(0.95);
  expect(unfair).toBeLessThan(0.05);
});

describe('with a hundred busy sidecars competing for a limit', () => {
  const createCrowd = (isCalling: () => boolean): SharedWorld => {
    const world = new SharedWorld({ seed: 1, rule: createRate(300, 1_000), sidecars: SIDECARS + 1 });
    for (let at = 1; at <= SIDECARS; at++) world.keepCalling(at, 10, () => (isCalling() ? {} : undefined));
    world.run(5_000);
    return world;
  };

  it('an infrequent caller is not denied', () => {
    const world = createCrowd(() => true);
    for (let calls = 0; calls < 8; calls++) {
      world.call(0);
      world.run(1_000);
    }
    expect(allowedOf(world.calls.filter(({ sidecar }) => sidecar === 0))).toHaveLength(8);
  });

  it('one sidecar gets its full demand soon after the others stop', () => {
    let isCalling = true;
    const world = createCrowd(() => isCalling);
    isCalling = false;
    world.keepCalling(1, 150);
    world.run(4_000);
    const calls = world.run(2_000);
    expect(allowedOf(calls).length / calls.length).toBeGreaterThan(0.98);
  });
});
