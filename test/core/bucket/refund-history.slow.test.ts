import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { allocateBucket } from '../../../core/bucket/bucket-lifecycle.ts';
import type { BucketShape } from '../../../core/bucket/bucket-shape.ts';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import { MAX_CLASSES } from '../../../core/bucket/refund-history.ts';
import { chargeMarked } from './marked-charge.ts';
import { ReferenceBucket, type ReferenceCall } from './reference-bucket.ts';

/** Calls that arrive one by one and end in any order. */
type Schedule = {
  readonly shape: BucketShape;
  readonly calls: readonly {
    readonly gapMs: number;
    readonly amount: number;
    readonly usedPermille: number;
  }[];
  /** Which of the open calls ends next, and how long after the last one. */
  readonly ends: readonly { readonly which: number; readonly gapMs: number }[];
};

const scheduleOf = (calls: { minLength: number; maxLength: number }): fc.Arbitrary<Schedule> =>
  fc
    .record({
      capacity: fc.integer({ min: 50, max: 2_000 }),
      limit: fc.integer({ min: 1, max: 500 }),
      windowMs: fc.constantFrom(7, 100, 1_000, 60_000),
    })
    .chain((shape) =>
      fc.record({
        shape: fc.constant(shape),
        calls: fc.array(
          fc.record({
            gapMs: fc.nat({ max: 20 }),
            amount: fc.nat({ max: Math.ceil(shape.capacity / 10) }),
            usedPermille: fc.nat({ max: 1_000 }),
          }),
          calls,
        ),
        ends: fc.array(fc.record({ which: fc.nat(), gapMs: fc.nat({ max: 50 }) }), { minLength: 1 }),
      }),
    );

/**
 * Allows every call that fits, then settles them all. After each refund, `check` gets the levels of the bucket and of
 * the reference model.
 */
function play({ shape, calls, ends }: Schedule, check: (level: number, truth: number) => void): void {
  const table = new BucketTable();
  const slot = allocateBucket(table, shape, shape.capacity, 0);
  const reference = new ReferenceBucket(shape, shape.capacity, 0);
  const open: { mark: number; used: number; call: ReferenceCall }[] = [];
  let nowMs = 0;
  for (const { gapMs, amount, usedPermille } of calls) {
    nowMs += gapMs;
    table.refill(slot, nowMs);
    if (amount > table.levelOf(slot)) continue;
    const used = Math.floor((amount * usedPermille) / 1_000);
    open.push({ mark: chargeMarked(table, slot, amount), used, call: reference.charge(amount, nowMs) });
  }
  for (let i = 0; open.length > 0; i++) {
    const { which, gapMs } = ends[i % ends.length] ?? { which: 0, gapMs: 0 };
    nowMs += gapMs;
    table.refill(slot, nowMs);
    const [one] = open.splice(which % open.length, 1);
    if (one === undefined) return;
    table.close(slot, one.mark, one.call.reserved, one.used);
    reference.settle(one.call, one.used, nowMs);
    check(table.levelOf(slot), reference.level(nowMs));
  }
}

describe('a refund', () => {
  it('leaves the same level as charging the actual cost up front', async () => {
    await fc.assert(
      fc.property(scheduleOf({ minLength: 1, maxLength: MAX_CLASSES }), (schedule) => {
        play(schedule, (level, truth) => expect(level).toBe(truth));
      }),
      { numRuns: 400 },
    );
  });

  it('never exceeds the exact refund, however many calls are open', async () => {
    await fc.assert(
      fc.property(scheduleOf({ minLength: 3 * MAX_CLASSES, maxLength: 400 }), (schedule) => {
        play(schedule, (level, truth) => expect(level).toBeLessThanOrEqual(truth));
      }),
      { numRuns: 200 },
    );
  });

  it('falls short by at most 1/16 of the bucket, and is never too large, when the history overflows', async () => {
    await fc.assert(
      fc.property(
        fc.record({
          shape: fc.record({
            capacity: fc.constant(10_000),
            limit: fc.integer({ min: 1, max: 100 }),
            windowMs: fc.constant(60_000),
          }),
          // One call per millisecond, so that each call falls into a separate class.
          calls: fc.array(
            fc.record({
              gapMs: fc.integer({ min: 1, max: 3 }),
              amount: fc.integer({ min: 10, max: 100 }),
              usedPermille: fc.constantFrom(0, 300, 600, 900),
            }),
            { minLength: 200, maxLength: 400 },
          ),
          ends: fc.array(fc.record({ which: fc.nat(), gapMs: fc.nat({ max: 2 }) }), { minLength: 50 }),
        }),
        (schedule) => {
          play(schedule, (level, truth) => {
            expect(level).toBeGreaterThanOrEqual(truth - 10_000 / 16);
            expect(level).toBeLessThanOrEqual(truth);
          });
        },
      ),
      { numRuns: 150 },
    );
  });

  it('stays exact for an old hanging call while other calls complete', () => {
    const table = new BucketTable();
    const shape = { capacity: 1_000, limit: 1, windowMs: 1_000 };
    const slot = allocateBucket(table, shape, 1_000, 0);
    const reference = new ReferenceBucket(shape, 1_000, 0);
    const hanging = { mark: chargeMarked(table, slot, 500), call: reference.charge(500, 0) };
    for (let nowMs = 1; nowMs <= 10 * MAX_CLASSES; nowMs++) {
      table.refill(slot, nowMs);
      const mark = chargeMarked(table, slot, 1);
      reference.charge(1, nowMs);
      table.close(slot, mark, 1, 1);
    }
    table.close(slot, hanging.mark, 500, 0);
    reference.settle(hanging.call, 0, 10 * MAX_CLASSES);
    expect(table.levelOf(slot)).toBe(reference.level(10 * MAX_CLASSES));
  });

  it("does not exceed the bucket's capacity after 100 calls hang for a full window", () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 100, limit: 100, windowMs: 60_000 }, 100, 0);
    const hanging = Array.from({ length: 100 }, () => chargeMarked(table, slot, 1));
    table.refill(slot, 60_000);
    const next = Array.from({ length: 100 }, () => chargeMarked(table, slot, 1));
    for (const mark of hanging) table.close(slot, mark, 1, 0);
    expect(table.levelOf(slot)).toBe(0);
    for (const mark of next) table.close(slot, mark, 1, 0);
    expect(table.levelOf(slot)).toBe(100);
  });
});
