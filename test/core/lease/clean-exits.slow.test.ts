// A sidecar that shuts down cleanly costs what it spent, and a new one waits for a short outage instead of failing.

import { describe, expect, it } from 'vitest';
import { UNKNOWN } from '../../../core/call/call.ts';
import { MINUTE_MS } from '../../../core/common/time-units.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { booksOf } from './books.ts';
import { keepReplacing } from './churn.ts';
import { createBudget, createRate, createSlots } from './figures.ts';
import { SharedWorld } from './shared-world.ts';

const CENT = 10_000;

/** Three sidecars that have large shares, and calls that reserve more than they use. `rest` returns the books. */
function startBusy() {
  const world = new SharedWorld({
    seed: 1,
    rule: createBudget(1e5 * CENT),
    sidecars: 3,
    owner: { budgetShares: 'large' },
  });
  let isCalling = true;
  for (const at of world.sidecars.keys())
    world.keepCalling(at, 1, () => (isCalling ? { units: 2 * CENT, used: CENT, lastsMs: 500 } : undefined));
  world.run(MINUTE_MS);
  const rest = () => {
    isCalling = false;
    world.run(40_000);
    return booksOf(world)[0];
  };
  return { world, rest };
}

describe('a sidecar that shuts down', () => {
  it.each([
    ['during a handover', 1_500],
    ['during an outage that is longer than its grace period', 5 * MINUTE_MS],
  ])('%s causes no write-off', (_, gapMs) => {
    const { world, rest } = startBusy();
    world.stopOwner();
    world.replace(0);
    world.run(gapMs);
    world.startOwner();
    expect(rest()).toMatchObject({ writtenOff: 0, unexplained: 0 });
  });

  it('between two handovers causes no write-off', () => {
    const { world, rest } = startBusy();
    world.stopOwner();
    world.replace(0);
    world.run(1_500);
    world.startOwner();
    world.run(50);
    world.stopOwner();
    world.startOwner();
    expect(rest()).toMatchObject({ writtenOff: 0, unexplained: 0 });
  });

  it('is charged its overrun once, although several owners receive its last report', () => {
    const { world, rest } = startBusy();
    world.stopOwner();
    world.run(11_000);
    const level = world.sidecars[0]?.shares.all[0]?.bucket.levelAt(world.nowMs) ?? 0;
    world.call(0, { units: CENT, used: level + 100 * CENT });
    world.replace(0);
    world.run(1_500);
    for (let owner = 0; owner < 3; owner++) {
      world.stopOwner();
      world.startOwner();
      world.run(1_500);
    }
    expect(rest()).toMatchObject({ writtenOff: 0, unexplained: 0 });
  });

  it("after its owner has crashed does not add its share to the crash's write-off", () => {
    const { world, rest } = startBusy();
    world.killOwner();
    world.replace(0);
    world.run(7_000);
    world.startOwner();
    const books = rest();
    expect(books?.unexplained).toBe(0);
    expect(books?.writtenOff).toBeLessThan(books?.metered ?? 0);
  });

  it('is not charged for a sidecar that is killed during the same handover', () => {
    const { world, rest } = startBusy();
    world.stopOwner();
    world.kill(1);
    world.replace(0);
    world.run(1_500);
    world.startOwner();
    world.bury(1);
    rest();
    expect(world.lost).toMatchObject([{ cause: 'sidecar-lost', holder: world.sidecars[1]?.instance }]);
  });
});

it('a handover is exact with more sidecars than a regular write has marks for, while some are replaced', () => {
  const world = new SharedWorld({ seed: 1, rule: createBudget(1e6 * CENT), sidecars: 140 });
  const call = (at: number) => world.call(at, { units: 2 * CENT, used: CENT, lastsMs: 2_000 });
  for (const at of world.sidecars.keys()) call(at);
  world.run(1_000);
  const stop = keepReplacing(world, [...world.sidecars.keys()], 200);
  world.stopOwner();
  world.run(3_000);
  world.startOwner();
  stop();
  world.run(12_000);
  expect(booksOf(world)).toEqual([
    { user: UNKNOWN, used: 140 * CENT, metered: 140 * CENT, writtenOff: 0, unexplained: 0 },
  ]);
});

describe("a new sidecar's first call", () => {
  const DEFAULT_HOLD = { maxWaitMs: 2_000, maxEndWaitMs: 60_000 };

  /** Starts a sidecar in an outage of `gapMs`. It makes a call at each of the given times. */
  function callInOutage(rule: LimitRule, gapMs: number, timesMs = [0]) {
    const world = new SharedWorld({ seed: 1, rule, sidecars: 0 });
    world.stopOwner();
    world.start(0, undefined);
    for (const atMs of timesMs) world.agenda.at(atMs, () => world.call(0));
    world.agenda.at(gapMs, () => world.startOwner());
    return world
      .run(gapMs + 5_000)
      .map(({ reason, cameMs, atMs }) => [reason, Math.round((atMs - cameMs) / 1_000)]);
  }

  it.each([
    ['a budget', createBudget(1_000, DEFAULT_HOLD)],
    ['a rate', createRate(1_000, MINUTE_MS, DEFAULT_HOLD)],
    ['a concurrency limit', createSlots(4, DEFAULT_HOLD)],
  ])('waits for an owner that is away for 10 s, under %s', (_, rule) => {
    expect(callInOutage(rule, 10_000)).toEqual([['', 11]]);
  });

  it('is denied after 20 s of an outage, and later calls after 2 s', () => {
    expect(callInOutage(createBudget(1_000, DEFAULT_HOLD), 40_000, [0, 25_000])).toEqual([
      ['OWNER_MISSING', 20],
      ['OWNER_MISSING', 2],
    ]);
  });

  it.each([0, 2_000])('is denied after 2 s if the limit allows a hold of %i ms', (maxWaitMs) => {
    const rule = createBudget(1_000, { maxWaitMs, maxEndWaitMs: maxWaitMs });
    expect(callInOutage(rule, 10_000)).toEqual([['OWNER_MISSING', 2]]);
  });
});
