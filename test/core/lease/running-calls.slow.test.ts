// Budget accounting while calls run across a change of owner, the end of a period or a restore.

import { describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { booksOf } from './books.ts';
import { createBudget } from './figures.ts';
import { excessOf } from './meter.ts';
import { SharedWorld, type Wish } from './shared-world.ts';

/** The first sidecar's share is small, so a large call needs a grant from the owner. */
function startWorld(rule: LimitRule, { writeMs = 0, untilMidnightMs = DAY_MS, used = 1 } = {}): SharedWorld {
  const world = new SharedWorld({ seed: 1, rule, sidecars: 2, writeMs });
  world.stopOwner();
  world.ownerClockAheadMs = DAY_MS - untilMidnightMs;
  world.startOwner();
  world.run(3_000);
  for (let call = 0; call < 3; call++) {
    world.call(0, { user: 'ann', used });
    world.run(1_500);
  }
  return world;
}

function handOver(world: SharedWorld): void {
  world.stopOwner();
  world.run(1_000);
  world.startOwner();
}

describe('a granted call that spans two handovers is charged its actual usage', () => {
  it.each<[string, Partial<LimitRule>, Wish]>([
    ['when it uses less than its reservation', {}, { units: 5_000, used: 100 }],
    ['when it uses more than its reservation', {}, { units: 1_000, used: 5_000, usedSoFar: 4_000 }],
    [
      'when it uses more than its estimate under a strict budget',
      { reserve: 'Strict' },
      { units: 8_000, learned: 1_000, used: 5_000 },
    ],
    [
      'when its share is idle for a long time',
      { idleMs: HOUR_MS },
      { units: 5_000, used: 100, lastsMs: 200_000 },
    ],
  ])('%s', (_, more, wish) => {
    const world = startWorld(createBudget(100_000, { per: ['user'], ...more }));
    world.call(0, { user: 'ann', lastsMs: 20_000, ...wish });
    for (const _ of [1, 2]) {
      world.run(5_000);
      handOver(world);
      world.run(2_000);
      expect(world.used.get('ann')).toBeGreaterThanOrEqual(wish.usedSoFar ?? wish.units ?? 0);
    }
    world.run(220_000);
    expect(booksOf(world)).toMatchObject([{ unexplained: 0, writtenOff: 0 }]);
  });
});

it('a grant is persisted even while a refund is lowering the saved usage', () => {
  const rule = createBudget(1e6, { headStartPercent: 100 });
  const world = startWorld(rule, { writeMs: 200 });
  world.run(3_000);
  world.call(0, { units: 5_000, used: 10, lastsMs: 1_000 });
  while (world.calls.length < 4) world.run(1);
  world.run(1_060);
  world.call(0, { units: 4_990, lastsMs: 5_000 });
  world.run(3_000);
  world.killOwner();
  world.startOwner();
  world.run(20_000);
  expect([...world.used.values()][0]).toBeGreaterThanOrEqual(5_003);
});

it("refunds stay in the sidecar's share while the owner is down, so they are not written off", () => {
  const world = new SharedWorld({
    seed: 1,
    rule: createBudget(20_000e6),
    sidecars: 1,
    owner: { budgetShares: 'large' },
  });
  world.keepCalling(0, 1, () =>
    world.nowMs < 60_000 ? { units: 1e6, used: 1_000, lastsMs: 30_000 } : undefined,
  );
  world.run(50_500);
  world.killOwner();
  world.run(7_000);
  world.startOwner();
  world.run(60_000);
  const [books] = booksOf(world);
  expect(books?.unexplained).toBe(0);
  expect(books?.writtenOff).toBeLessThan(1e6);
});

it('a write-off is not attributed to the next period when its write is delayed into that period', () => {
  const world = startWorld(createBudget(100_000), { untilMidnightMs: 60_000 });
  world.writeMs = 120_000;
  world.call(0, { units: 1_000 });
  world.run(500);
  world.kill(0);
  world.bury(0);
  world.run(300_000);
  expect(world.lost).toEqual([]);
});

describe('a call that started before midnight', () => {
  it('is not charged to the new day by a new owner', () => {
    const world = startWorld(createBudget(100_000), { untilMidnightMs: 30_000 });
    world.call(0, { units: 5_000, used: 100, lastsMs: 60_000 });
    world.run(35_000);
    world.call(0);
    world.run(3_000);
    handOver(world);
    world.run(60_000);
    expect(booksOf(world)).toMatchObject([{ used: 1, writtenOff: 0 }]);
  });

  it('is not written off against the new day when its sidecar is lost', () => {
    const world = startWorld(createBudget(100_000), { untilMidnightMs: 60_000 });
    for (let call = 0; call < 13; call++) {
      world.call(0, { units: 1_000, lastsMs: call < 10 ? 0 : 100_000 });
      world.run(2_000);
    }
    world.run(45_000);
    world.kill(0);
    world.bury(0);
    world.run(5_000);
    const [books] = booksOf(world);
    expect(books?.writtenOff).toBeGreaterThan(0);
    expect(books?.writtenOff).toBe(books?.used);
  });
});

describe('a call that is running during a restore is refunded only as much as it was charged', () => {
  it.each([
    ['for a key that is newer than the backup', 5, 1_000],
    ['for a budget that the restore has exhausted', 100, 0],
  ])('%s', (_, percent, most) => {
    const rule = createBudget(1_000, { per: ['user'] });
    const world = startWorld(rule, { used: 0 });
    const user = percent === 100 ? 'ann' : 'ben';
    const restore = world.backUp();
    world.call(0, { user, units: 600, used: 0, lastsMs: 60_000 });
    world.run(3_000);
    world.stopOwner();
    restore(percent);
    world.startOwner();
    world.run(5_000);
    world.keepCalling(1, 2, () => ({ user, units: 20 }));
    world.run(150_000);
    expect(excessOf({ ...rule, shape: { ...rule.shape, capacity: most } }, world.calls)).toBe(0);
  });
});
