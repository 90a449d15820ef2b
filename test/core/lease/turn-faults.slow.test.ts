// Faults and changes while sidecars take turns.

import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createRate } from './figures.ts';
import { allowedOf, excessOf } from './meter.ts';
import { SharedWorld, type WorldOptions } from './shared-world.ts';

const CROWD = Array.from({ length: 40 }, (_, at) => at + 1);

/** Sidecar 0 makes no calls. The others make 900 a second together, and have begun to take turns. */
function createCrowd(rule: LimitRule, faults?: WorldOptions['faults']) {
  const world = new SharedWorld({ seed: 1, rule, faults, sidecars: CROWD.length + 1 });
  const crowd = { isCalling: true };
  for (const at of CROWD) world.keepCalling(at, 22.5, () => (crowd.isCalling ? {} : undefined));
  world.run(2_500);
  return { world, crowd };
}

it('the limit is enforced through message loss and crashes, and is usable afterwards', () => {
  const rule = createRate(300, 1_000, { failureMode: 'Closed' });
  const { world } = createCrowd(rule, { lost: 20, doubled: 20, late: 10 });
  const [cutOff, killed] = [CROWD.slice(0, 8), CROWD.slice(8, 12)];
  for (const at of cutOff) world.cutOff(at);
  for (const at of killed) world.kill(at);
  world.run(2_000);
  world.killOwner();
  world.run(500);
  world.startOwner();
  for (const at of cutOff) world.heal(at);
  for (const at of killed) world.restart(at);
  world.run(2_500);
  const { reports } = world;
  const allowed = allowedOf(world.run(3_000));
  expect(excessOf(rule, world.calls)).toBe(0);
  expect(allowed.length).toBeGreaterThan(0.8 * 900);
  expect(new Set(allowed.map(({ sidecar }) => sidecar)).size).toBe(CROWD.length);
  // Without turns, there would be ten reports per second.
  expect((world.reports - reports) / 3 / CROWD.length).toBeLessThan(6);
});

it('many sidecars together can use a slow-refilling rate fully, except for one minute of refill', () => {
  const { world } = createCrowd(createRate(2_000, HOUR_MS));
  world.run(1_500);
  expect(allowedOf(world.calls).length).toBeGreaterThan(1_950);
});

it('a sidecar that made large calls does not wait for its turn while the bucket is full', () => {
  const { world, crowd } = createCrowd(createRate(300, 1_000, { maxWaitMs: 2_000 }));
  world.keepCalling(0, 5, () => ({ units: crowd.isCalling ? 60 : 1 }));
  world.run(2_500);
  crowd.isCalling = false;
  world.run(5_000);
  const calls = world.run(3_000);
  expect(calls.length).toBeGreaterThan(5);
  expect(allowedOf(calls)).toHaveLength(calls.length);
});

it("a busy sidecar's turn ends and its share is recalled for another sidecar's large call", () => {
  const { world, crowd } = createCrowd(createRate(300, 1_000));
  crowd.isCalling = false;
  world.keepCalling(1, 100);
  world.run(6_000);
  for (let calls = 0; calls < 3; calls++) {
    world.call(0, { units: 120 });
    world.run(2_000);
  }
  expect(allowedOf(world.calls).filter(({ sidecar }) => sidecar === 0)).toHaveLength(3);
});
