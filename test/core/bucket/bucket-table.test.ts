import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { allocateBucket, isForgettable, reshapeBucket } from '../../../core/bucket/bucket-lifecycle.ts';
import type { BucketShape } from '../../../core/bucket/bucket-shape.ts';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import { waitMsFor } from '../../../core/bucket/bucket-waits.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { chargeMarked } from './marked-charge.ts';
import { ReferenceBucket, type ReferenceCall } from './reference-bucket.ts';

/** Small shapes where everything interacts, and the largest that a policy may have. */
const anyShape: fc.Arbitrary<BucketShape> = fc.oneof(
  fc.record({
    capacity: fc.integer({ min: 1, max: 50 }),
    limit: fc.integer({ min: 1, max: 60 }),
    windowMs: fc.integer({ min: 1, max: 40 }),
  }),
  fc.record({
    capacity: fc.integer({ min: 1, max: 1e15 }),
    limit: fc.integer({ min: 1, max: 1e15 }),
    windowMs: fc.constantFrom(1_000, 60_000, HOUR_MS, 744 * HOUR_MS),
  }),
);

const anyElapsedMs = fc.oneof(
  fc.integer({ min: 0, max: 30 }),
  fc.constantFrom(60_000, HOUR_MS, 744 * HOUR_MS),
);

/** Amounts as thousandths of the capacity, so that one list of steps suits every shape. */
type Step =
  | { readonly kind: 'wait'; readonly elapsedMs: number }
  | { readonly kind: 'charge' | 'more'; readonly permille: number }
  | { readonly kind: 'close'; readonly which: number; readonly usedPermille: number }
  | { readonly kind: 'reshape'; readonly capacityPermille: number; readonly limitPermille: number };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('wait' as const), elapsedMs: anyElapsedMs }) },
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant('charge' as const), permille: fc.nat({ max: 1_000 }) }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('close' as const),
      which: fc.nat(),
      usedPermille: fc.nat({ max: 1_300 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('more' as const), permille: fc.nat({ max: 900 }) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('reshape' as const),
      capacityPermille: fc.integer({ min: 1, max: 2_000 }),
      limitPermille: fc.integer({ min: 1, max: 2_000 }),
    }),
  },
);

const share = (whole: number, permille: number): number => Math.floor((whole / 1_000) * permille);

/** A bucket and its reference model. */
class Pair {
  readonly table = new BucketTable();
  readonly reference: ReferenceBucket;
  readonly slot: number;
  nowMs = 0;
  #shape: BucketShape;
  readonly #open: { readonly mark: number; readonly call: ReferenceCall }[] = [];

  constructor(shape: BucketShape) {
    this.#shape = shape;
    this.slot = allocateBucket(this.table, shape, shape.capacity, 0);
    this.reference = new ReferenceBucket(shape, shape.capacity, 0);
  }

  get level(): number {
    return this.table.levelOf(this.slot);
  }

  do(step: Step): void {
    if (step.kind === 'wait') this.nowMs += step.elapsedMs;
    this.table.refill(this.slot, this.nowMs);
    this.reference.pass(this.nowMs);
    switch (step.kind) {
      case 'charge':
        this.#charge(share(this.#shape.capacity, step.permille));
        break;
      case 'more':
        this.#chargeMore(share(this.#shape.capacity, step.permille));
        break;
      case 'close':
        this.#close(step.which, step.usedPermille);
        break;
      case 'reshape':
        this.#reshape(step.capacityPermille, step.limitPermille);
        break;
    }
  }

  #charge(amount: number): void {
    this.#open.push({
      mark: chargeMarked(this.table, this.slot, amount),
      call: this.reference.charge(amount, this.nowMs),
    });
  }

  #chargeMore(amount: number): void {
    this.table.chargeMore(this.slot, amount);
    this.reference.charge(amount, this.nowMs);
  }

  #close(which: number, usedPermille: number): void {
    const [one] = this.#open.splice(which % Math.max(1, this.#open.length), 1);
    if (one === undefined) return;
    const used = share(one.call.reserved, usedPermille);
    this.table.close(this.slot, one.mark, one.call.reserved, used);
    this.reference.settle(one.call, used, this.nowMs);
  }

  #reshape(capacityPermille: number, limitPermille: number): void {
    const { capacity, limit, windowMs } = this.#shape;
    this.#shape = {
      capacity: Math.min(1e15, share(capacity, capacityPermille) + 1),
      limit: Math.min(1e15, share(limit, limitPermille) + 1),
      windowMs,
    };
    reshapeBucket(this.table, this.slot, this.#shape, this.nowMs);
    this.reference.reshape(this.#shape, this.nowMs);
  }
}

/** Runs the steps on a bucket and on its reference model; `check` runs after each step. */
function play(shape: BucketShape, steps: readonly Step[], check: (pair: Pair) => void): void {
  const pair = new Pair(shape);
  for (const step of steps) {
    pair.do(step);
    check(pair);
  }
}

describe('a token bucket', () => {
  it('matches a full replay of its charges, refunds, debt and limit changes', async () => {
    await fc.assert(
      fc.property(anyShape, fc.array(anyStep, { maxLength: 60 }), (shape, steps) => {
        play(shape, steps, ({ level, reference, nowMs }) => expect(level).toBe(reference.level(nowMs)));
      }),
      { numRuns: 600 },
    );
  });

  it.each([
    {
      name: 'that is in use becomes empty and starts refilling immediately',
      used: 1_000,
      level: 0,
      later: 5,
    },
    { name: 'that is full stays full', used: 0, level: 10, later: 10 },
    { name: 'that is in debt keeps the same debt', used: 1_003, level: -3, later: 2 },
  ])('$name when its limit is lowered', ({ used, level, later }) => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 1_000, limit: 1_000, windowMs: 1_000 }, 1_000, 0);
    table.chargeMore(slot, used);
    reshapeBucket(table, slot, { capacity: 10, limit: 10, windowMs: 1_000 }, 0);
    expect(table.levelOf(slot)).toBe(level);
    table.refill(slot, 500);
    expect(table.levelOf(slot)).toBe(later);
  });

  it('does not refund earlier reservations after its limit is lowered below its usage', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 1_000, limit: 1_000, windowMs: 1_000 }, 1_000, 0);
    const before = chargeMarked(table, slot, 1_000);
    reshapeBucket(table, slot, { capacity: 10, limit: 10, windowMs: 1_000 }, 0);
    table.refill(slot, 500);
    const after = chargeMarked(table, slot, 5);
    table.close(slot, before, 1_000, 0);
    expect(table.levelOf(slot)).toBe(0);
    table.close(slot, after, 5, 0);
    expect(table.levelOf(slot)).toBe(5);
  });

  it('never allows more than its largest capacity plus refill, however often its limit changes', async () => {
    const sizes = fc.array(
      fc.record({ capacity: fc.integer({ min: 1, max: 50 }), limit: fc.integer({ min: 0, max: 5 }) }),
      { minLength: 2, maxLength: 4 },
    );
    const gaps = fc.array(fc.integer({ min: 0, max: 30 }), { minLength: 1, maxLength: 60 });
    await fc.assert(
      fc.property(sizes, gaps, (shapes, gapsMs) => {
        const table = new BucketTable();
        const largest = Math.max(...shapes.map(({ capacity }) => capacity));
        const shapeAt = (i: number): BucketShape => ({
          ...(shapes[i % shapes.length] as { capacity: number; limit: number }),
          windowMs: 10,
        });
        const slot = allocateBucket(table, shapeAt(0), largest, 0);
        let [nowMs, given, refilled] = [0, 0, 0];
        gapsMs.forEach((gapMs, i) => {
          nowMs += gapMs;
          refilled += (gapMs * shapeAt(i).limit) / 10;
          table.refill(slot, nowMs);
          const level = Math.max(0, table.levelOf(slot));
          table.chargeMore(slot, level);
          given += level;
          expect(given).toBeLessThanOrEqual(largest + refilled + 1e-9);
          reshapeBucket(table, slot, shapeAt(i + 1), nowMs);
        });
      }),
      { numRuns: 500 },
    );
  });

  it('gains no capacity when its limit is lowered and then raised again', () => {
    const table = new BucketTable();
    const large = { capacity: 1_000, limit: 1_000, windowMs: 1_000 };
    const slot = allocateBucket(table, large, 0, 0);
    reshapeBucket(table, slot, { ...large, capacity: 10, limit: 10 }, 0);
    expect(isForgettable(table, slot, 99_999)).toBe(false);
    expect(isForgettable(table, slot, 100_000)).toBe(true);
    reshapeBucket(table, slot, large, 100_000);
    expect(table.levelOf(slot)).toBe(1_000);
  });

  it('refills by the same amount however often it is read', async () => {
    await fc.assert(
      fc.property(
        anyShape,
        fc.array(fc.integer({ min: 0, max: 50 }), { minLength: 1, maxLength: 100 }),
        (shape, gapsMs) => {
          const table = new BucketTable();
          const asked = allocateBucket(table, shape, 0, 0);
          const left = allocateBucket(table, shape, 0, 0);
          let nowMs = 0;
          for (const gapMs of gapsMs) {
            nowMs += gapMs;
            table.refill(asked, nowMs);
          }
          table.refill(left, nowMs);
          expect(table.levelOf(asked)).toBe(table.levelOf(left));
          expect(waitMsFor(table, asked, shape.capacity, 0)).toBe(waitMsFor(table, left, shape.capacity, 0));
        },
      ),
    );
  });

  it('returns the minimum sufficient wait, to the millisecond', async () => {
    await fc.assert(
      fc.property(
        anyShape,
        fc.array(anyStep, { maxLength: 20 }),
        fc.integer({ min: 1, max: 1_000 }),
        (shape, steps, permille) => {
          play(shape, steps, ({ table, slot, reference, nowMs }) => {
            const amount = Math.max(1, share(table.capacityOf(slot), permille));
            const waitMs = waitMsFor(table, slot, amount, 0);
            // Beyond 285,000 years, a double loses millisecond precision.
            if (!Number.isSafeInteger(nowMs + waitMs)) return;
            expect(reference.level(nowMs + waitMs)).toBeGreaterThanOrEqual(amount);
            if (waitMs > 0) expect(reference.level(nowMs + waitMs - 1)).toBeLessThan(amount);
          });
        },
      ),
      { numRuns: 300 },
    );
  });

  it.each([
    { shape: { capacity: 10, limit: 0, windowMs: 1_000 }, amount: 1, level: 0 },
    { shape: { capacity: 10, limit: 5, windowMs: 1_000 }, amount: 11, level: 10 },
    { shape: { capacity: 10, limit: 0, windowMs: 0 }, amount: 1, level: 0 },
  ])('returns an infinite wait when the cost can never fit: $shape', ({ shape, amount, level }) => {
    const table = new BucketTable();
    const slot = allocateBucket(table, shape, level, 0);
    expect(waitMsFor(table, slot, amount, 0)).toBe(Number.POSITIVE_INFINITY);
  });

  it('does not refill when the clock moves backwards', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 10, limit: 1, windowMs: 1 }, 0, 100);
    table.refill(slot, 105);
    table.refill(slot, 50);
    expect(table.levelOf(slot)).toBe(5);
    table.refill(slot, 105);
    expect(table.levelOf(slot)).toBe(5);
  });

  it('starts with no more than its capacity', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 10, limit: 1, windowMs: 1 }, 99, 0);
    expect(table.levelOf(slot)).toBe(10);
  });
});

describe('a gauge', () => {
  it('keeps units in use until they are released, regardless of time', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 2, limit: 0, windowMs: 0 }, 2, 0);
    const first = chargeMarked(table, slot, 1);
    chargeMarked(table, slot, 1);
    table.refill(slot, 1e9);
    expect(table.levelOf(slot)).toBe(0);
    table.close(slot, first, 1, 0);
    expect(table.levelOf(slot)).toBe(1);
  });

  it('preserves its units in use when its maximum changes', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 3, limit: 0, windowMs: 0 }, 3, 0);
    const marks = [1, 2, 3].map(() => chargeMarked(table, slot, 1));
    reshapeBucket(table, slot, { capacity: 1, limit: 0, windowMs: 0 }, 0);
    expect(table.levelOf(slot)).toBe(-2);
    for (const mark of marks) table.close(slot, mark, 1, 0);
    expect(table.levelOf(slot)).toBe(1);
  });
});

describe('a bucket table', () => {
  it('keeps bucket states separate as it grows and reuses rows', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 1_000 }), { minLength: 300, maxLength: 700 }),
        (capacities) => {
          const table = new BucketTable();
          const slots = capacities.map((capacity) =>
            allocateBucket(table, { capacity, limit: 1, windowMs: 1_000 }, capacity, 0),
          );
          expect(new Set(slots).size).toBe(capacities.length);
          const marks = slots.map((slot) => chargeMarked(table, slot, 1));
          slots.forEach((slot, i) => {
            expect(table.levelOf(slot)).toBe((capacities[i] ?? 0) - 1);
            table.close(slot, marks[i] ?? 0, 1, 0);
            expect(isForgettable(table, slot, 0)).toBe(true);
            table.release(slot);
          });
          expect(table.size).toBe(0);
          const again = allocateBucket(table, { capacity: 7, limit: 1, windowMs: 1_000 }, 3, 5);
          expect(slots).toContain(again);
          expect(table.levelOf(again)).toBe(3);
        },
      ),
      { numRuns: 20 },
    );
  });

  it('never evicts a bucket that is not full or has an open reservation', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 10, limit: 1, windowMs: 1_000 }, 10, 0);
    const mark = chargeMarked(table, slot, 0);
    expect(isForgettable(table, slot, 0)).toBe(false);
    expect(() => table.release(slot)).toThrow('open reservations');
    table.close(slot, mark, 0, 0);
    table.chargeMore(slot, 1);
    expect(isForgettable(table, slot, 999)).toBe(false);
    expect(isForgettable(table, slot, 1_000)).toBe(true);
  });

  it("rejects changing a bucket's window, which would invalidate its fractional level", () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 10, limit: 1, windowMs: 1_000 }, 10, 0);
    expect(() => reshapeBucket(table, slot, { capacity: 10, limit: 1, windowMs: 2_000 }, 0)).toThrow(
      'window',
    );
  });
});
