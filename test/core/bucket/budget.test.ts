import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { allocateBucket } from '../../../core/bucket/bucket-lifecycle.ts';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import { waitMsFor } from '../../../core/bucket/bucket-waits.ts';
import { MAX_CLOSED } from '../../../core/bucket/budget.ts';
import { setWallClock } from '../../../core/bucket/budget-rows.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { BudgetWorld, shapeOf } from './budget-world.ts';

type Step = (world: BudgetWorld) => void;

const steps: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.nat(12).map(
      (amount): Step =>
        (world) =>
          world.reserve(amount),
    ),
  },
  {
    weight: 6,
    arbitrary: fc.tuple(fc.nat(20), fc.nat(25)).map(
      ([at, used]): Step =>
        (world) =>
          world.settle(at, used),
    ),
  },
  {
    weight: 2,
    arbitrary: fc.tuple(fc.nat(20), fc.nat(8)).map(
      ([at, more]): Step =>
        (world) =>
          world.useMore(at, more),
    ),
  },
  {
    weight: 2,
    arbitrary: fc.integer({ min: 1, max: 3 }).map(
      (hours): Step =>
        (world) => {
          if (world.canPass(hours)) world.passHours(hours);
        },
    ),
  },
  {
    weight: 1,
    arbitrary: fc.integer({ min: 1, max: 30 }).map(
      (limit): Step =>
        (world) =>
          world.setLimit(limit),
    ),
  },
);

describe('a budget', () => {
  it('matches its reference model for any order of call completion', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 30 }), fc.array(steps, { maxLength: 60 }), (limit, list) => {
        const world = new BudgetWorld(limit);
        for (const step of list) {
          step(world);
          expect(world.level).toBe(world.referenceLevel);
        }
      }),
      { numRuns: 3_000 },
    );
  });

  it('resets at the start of each period and does not refill in between', () => {
    const world = new BudgetWorld(10);
    world.reserve(10);
    world.setWallClock(HOUR_MS - 1);
    expect(world.level).toBe(0);
    world.passHours(1);
    expect(world.level).toBe(10);
  });

  it('does not reset when the clock moves backwards', () => {
    const world = new BudgetWorld(10);
    world.passHours(1);
    world.reserve(10);
    world.setWallClock(30 * 60_000);
    expect(world.level).toBe(0);
    world.setWallClock(HOUR_MS + 1);
    expect(world.level).toBe(0);
    world.setWallClock(2 * HOUR_MS);
    expect(world.level).toBe(10);
  });

  it('gets no refund from a call of an earlier period', () => {
    const world = new BudgetWorld(10);
    world.reserve(8);
    world.passHours(1);
    world.reserve(3);
    world.settle(0, 0);
    expect(world.level).toBe(7);
  });

  it("carries over an earlier period's overspend, minus refunds", () => {
    const world = new BudgetWorld(10);
    world.reserve(10);
    world.reserve(6);
    world.passHours(1);
    expect(world.level).toBe(4);
    world.settle(0, 7);
    expect(world.level).toBe(7);
    world.settle(0, 16);
    expect(world.level).toBe(-3);
  });

  it("repays debt each period, by at most one period's amount", () => {
    const world = new BudgetWorld(10);
    world.reserve(35);
    world.passHours(3);
    expect(world.level).toBe(5);
  });

  it('carries over no debt when lowered below its usage', () => {
    const world = new BudgetWorld(10);
    world.reserve(9);
    world.setLimit(4);
    expect(world.level).toBe(-5);
    world.passHours(1);
    expect(world.level).toBe(4);
  });

  it('charges only the overrun of a call that is older than all tracked periods', () => {
    const world = new BudgetWorld(10);
    world.reserve(10);
    for (let hour = 0; hour <= MAX_CLOSED; hour++) world.passHours(1);
    world.reserve(1);
    world.settle(0, 13);
    expect(world.level).toBe(6);
  });

  it('returns a wait until the period ends, or until its debt is repaid', () => {
    const world = new BudgetWorld(10);
    world.reserve(10);
    setWallClock(world.table, 0, 20 * 60_000);
    expect(waitMsFor(world.table, world.slot, 1, 0)).toBe(40 * 60_000);
    expect(waitMsFor(world.table, world.slot, 1, 60_000)).toBe(39 * 60_000);
    world.reserve(15);
    expect(waitMsFor(world.table, world.slot, 5, 0)).toBe(100 * 60_000);
    expect(waitMsFor(world.table, world.slot, 6, 0)).toBe(160 * 60_000);
    expect(waitMsFor(world.table, world.slot, 11, 0)).toBe(Number.POSITIVE_INFINITY);
  });

  it('returns an infinite wait if its period is Total', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, shapeOf(3, { period: 'Total', timeZone: 'UTC' }), 3, 0);
    table.charge(slot, 3);
    expect(waitMsFor(table, slot, 1, 0)).toBe(Number.POSITIVE_INFINITY);
    expect(table.nextResetWallMs).toBe(Number.POSITIVE_INFINITY);
  });
});
