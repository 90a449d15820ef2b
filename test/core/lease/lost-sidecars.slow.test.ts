// How much budget is forfeited when a sidecar is permanently lost, and how long a share lasts without an owner.

import { describe, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import type { OwnerStart } from '../../../core/lease/owner/takeover.ts';
import { createBudget } from './figures.ts';
import { allowedOf, excessOf, unitsOf } from './meter.ts';
import { SharedWorld, type Wish } from './shared-world.ts';

const CENT = 10_000;
const BUDGET = createBudget(1e6 * CENT);

function connect(owner: Partial<OwnerStart> = {}): SharedWorld {
  const world = new SharedWorld({ seed: 1, rule: BUDGET, sidecars: 2, owner });
  world.run(1_000);
  world.call(1, { units: CENT });
  return world;
}

/** Schedules evenly spaced calls on the first sidecar. */
function callEvery(world: SharedWorld, gapMs: number, calls: number, wish: Wish = { units: CENT }): void {
  for (let call = 0; call < calls; call++)
    world.agenda.at(world.nowMs + call * gapMs, () => world.call(0, wish));
}

/** The first sidecar stops responding, and 25 s later its death is detected. Returns the cents that are written off. */
function lose(world: SharedWorld): number {
  world.kill(0);
  world.run(25_000);
  world.bury(0);
  world.run(11_000);
  return world.lost.reduce((sum, { units }) => sum + units / CENT, 0);
}

describe('the write-off for a lost sidecar is at most what it used in the last hour, or five calls', () => {
  it.each([
    ['three calls every 10 s, for 20 s', { gapMs: 3_333, calls: 6, lastsMs: 20_000 }, 6],
    ['three calls every 10 s, for five minutes', { gapMs: 3_333, calls: 90, lastsMs: 5 * MINUTE_MS }, 90],
    ['a call a minute, for 70 minutes', { gapMs: MINUTE_MS, calls: 70, lastsMs: 70 * MINUTE_MS }, 60],
    [
      'one call every ten minutes, just after the second call',
      { gapMs: 10 * MINUTE_MS, calls: 2, lastsMs: 10 * MINUTE_MS + 3_000 },
      6,
    ],
    ['one call', { gapMs: 0, calls: 1, lastsMs: 3_000 }, 5],
    ['after a burst has ended', { gapMs: 100, calls: 200, lastsMs: MINUTE_MS }, 200],
    ['a burst more than an hour ago', { gapMs: 100, calls: 200, lastsMs: HOUR_MS + MINUTE_MS }, 5],
  ])('%s', (_, { gapMs, calls, lastsMs }, mostCents) => {
    const world = connect();
    callEvery(world, gapMs, calls);
    world.run(lastsMs);
    const cents = lose(world);
    expect(cents).toBeGreaterThan(0);
    expect(cents).toBeLessThanOrEqual(mostCents);
  });

  it('based on actual usage, not reservations', () => {
    const world = connect();
    callEvery(world, 10_000, 30, { units: 20 * CENT, used: CENT, lastsMs: 5_000 });
    world.run(5 * MINUTE_MS);
    expect(lose(world)).toBeLessThanOrEqual(5 * 20);
  });

  it('even just after an owner change', () => {
    const world = connect();
    callEvery(world, 10_000, 40);
    world.run(5 * MINUTE_MS);
    world.killOwner();
    world.startOwner();
    world.run(MINUTE_MS);
    expect(lose(world)).toBeLessThanOrEqual(40);
  });

  it('except with budgetShares set to by-pace, where a young sidecar has up to an hour at its pace', () => {
    const world = connect({ budgetShares: 'by-pace' });
    callEvery(world, 2_000, 30);
    world.run(MINUTE_MS);
    const cents = lose(world);
    expect(cents).toBeGreaterThan(900);
    expect(cents).toBeLessThanOrEqual(1_800);
  });

  it('except with budgetShares set to large, where the write-off is at least an eighth of the budget', () => {
    const world = connect({ budgetShares: 'large' });
    callEvery(world, 3_333, 6);
    world.run(20_000);
    expect(lose(world)).toBeGreaterThan(1e6 / 8);
  });
});

describe('a steadily busy sidecar keeps allowing calls without an owner for half of its age, up to half an hour', () => {
  it.each([
    ['one call every 2 s, for a minute', 2_000, MINUTE_MS, false],
    ['one call every 10 s, for five minutes', 10_000, 5 * MINUTE_MS, false],
    ['one call every five minutes, for 70 minutes', 5 * MINUTE_MS, 70 * MINUTE_MS, false],
    ['busy for five minutes before an owner change', 10_000, 5 * MINUTE_MS, true],
    ['busy for 70 minutes before an owner change', MINUTE_MS, 70 * MINUTE_MS, true],
  ])('%s', (_, gapMs, busyMs, isOwnerNew) => {
    const world = connect();
    callEvery(world, gapMs, (busyMs + HOUR_MS) / gapMs);
    world.run(busyMs);
    if (isOwnerNew) {
      world.killOwner();
      world.startOwner();
      world.run(15_000);
    }
    world.killOwner();
    const calls = world.run(Math.min(busyMs, HOUR_MS) / 2);
    expect(calls.length).toBeGreaterThan(5);
    expect(allowedOf(calls)).toEqual(calls);
  });
});

it('a sidecar can spend a large saved share while the owner is down, and the unspent part returns to the budget', () => {
  const rule = createBudget(4_000);
  const world = new SharedWorld({ seed: 1, rule, sidecars: 1, owner: { budgetShares: 'large' } });
  world.run(1_000);
  world.call(0);
  world.run(5_000);
  world.stopOwner();
  world.restart(0);
  callEvery(world, 10, 100, {});
  expect(allowedOf(world.run(5_000))).toHaveLength(100);
  world.startOwner();
  world.run(5_000);
  callEvery(world, 10, 4_000, {});
  world.run(MINUTE_MS);
  expect(excessOf(rule, world.calls)).toBe(0);
  // Each save of the share withholds one sixteenth.
  expect(unitsOf(allowedOf(world.calls))).toBeGreaterThan(4_000 - 1_000 / 8);
});

describe('a write-off', () => {
  /** Two sidecars that have used a budget of 1,000 calls. */
  function useBudget(): SharedWorld {
    const world = new SharedWorld({ seed: 1, rule: createBudget(1_000), sidecars: 2 });
    world.run(1_000);
    callEvery(world, 1_000, 20, {});
    world.run(25_000);
    return world;
  }

  it.each([0, 2])("equals the budget's final shortfall after %i owner changes", (changes) => {
    const world = useBudget();
    world.kill(0);
    world.run(15_000);
    for (let change = 0; change < changes; change++) {
      world.stopOwner();
      world.startOwner();
      world.run(2_000);
    }
    world.bury(0);
    world.keepCalling(1, 50);
    world.run(40_000);
    expect(world.lost).toHaveLength(1);
    expect(world.lost[0]?.units).toBeGreaterThan(5);
    expect(world.lost[0]?.units).toBe(1_000 - allowedOf(world.calls).length);
  });

  it('is recorded only once when a sidecar is lost after an owner change', () => {
    const world = useBudget();
    world.killOwner();
    world.startOwner();
    world.run(5_000);
    lose(world);
    expect(world.lost.filter(({ cause }) => cause === 'sidecar-lost')).toHaveLength(1);
  });

  it('covers only the part of a share that the restarted sidecar does not resume', () => {
    const world = useBudget();
    world.run(40_000);
    const held = world.sidecars[0]?.shares.all[0]?.bucket.levelAt(world.nowMs) ?? 0;
    world.restart(0);
    const resumed = world.sidecars[0]?.kept?.shares[0]?.level ?? 0;
    world.run(15_000);
    expect(resumed).toBeGreaterThan(held / 2);
    expect(world.lost).toMatchObject([{ cause: 'sidecar-restart', units: held - resumed }]);
  });

  it('is not recorded for a share that an earlier owner leased in a past period', () => {
    const world = useBudget();
    world.kill(0);
    world.kill(1);
    world.killOwner();
    world.run(DAY_MS);
    world.startOwner();
    expect(lose(world)).toBe(0);
  });
});
