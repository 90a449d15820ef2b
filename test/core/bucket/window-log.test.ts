import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { allocateBucket, isForgettable, reshapeBucket } from '../../../core/bucket/bucket-lifecycle.ts';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import { waitMsFor } from '../../../core/bucket/bucket-waits.ts';
import { WindowLog } from '../../../core/bucket/window-log.ts';
import { chargeMarked } from './marked-charge.ts';

const WINDOW_MS = 50;

type Charge = { readonly atMs: number; readonly mark: number; units: number };

/** The reference model: it keeps every charge forever and counts those of the last window. */
class ReferenceLog {
  readonly charges: Charge[] = [];

  used(nowMs: number): number {
    const live = this.charges.filter(({ atMs }) => atMs + WINDOW_MS > nowMs);
    return live.reduce((total, { units }) => total + units, 0);
  }
}

type Step =
  | { readonly kind: 'wait'; readonly elapsedMs: number }
  | { readonly kind: 'charge' | 'resize'; readonly units: number }
  | { readonly kind: 'close'; readonly which: number; readonly used: number };

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('wait' as const),
      elapsedMs: fc.oneof(fc.nat({ max: 6 }), fc.nat({ max: 30 })),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant('charge' as const), units: fc.constantFrom(0, 1, 1, 2) }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('close' as const),
      which: fc.nat(),
      used: fc.constantFrom(0, 0, 1, 2, 3),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('resize' as const), units: fc.integer({ min: 1, max: 9 }) }),
  },
);

/** A logged bucket and its reference model. */
class Pair {
  readonly table = new BucketTable();
  readonly reference = new ReferenceLog();
  readonly slot: number;
  readonly #open: Charge[] = [];
  capacity = 5;
  nowMs = 0;

  constructor() {
    this.slot = allocateBucket(this.table, this.#shape(), this.capacity, 0);
  }

  do(step: Step): void {
    if (step.kind === 'wait') this.nowMs += step.elapsedMs;
    this.table.refill(this.slot, this.nowMs);
    if (step.kind === 'charge') this.#charge(step.units);
    if (step.kind === 'close') this.#close(step.which, step.used);
    if (step.kind === 'resize') {
      this.capacity = step.units;
      reshapeBucket(this.table, this.slot, this.#shape(), this.nowMs);
    }
  }

  get level(): number {
    return this.table.levelOf(this.slot);
  }

  #shape() {
    return { capacity: this.capacity, limit: this.capacity, windowMs: WINDOW_MS, side: 'Log' } as const;
  }

  #charge(units: number): void {
    const charge = { atMs: this.nowMs, mark: chargeMarked(this.table, this.slot, units), units };
    this.reference.charges.push(charge);
    this.#open.push(charge);
  }

  /** Usage beyond the reservation is charged when it is reported. */
  #close(which: number, used: number): void {
    const [one] = this.#open.splice(which % Math.max(1, this.#open.length), 1);
    if (one === undefined) return;
    this.table.close(this.slot, one.mark, one.units, used);
    if (used > one.units)
      this.reference.charges.push({ atMs: this.nowMs, mark: -1, units: used - one.units });
    one.units = Math.min(one.units, used);
  }
}

const play = (steps: readonly Step[], check: (pair: Pair) => void): void => {
  const pair = new Pair();
  for (const step of steps) {
    pair.do(step);
    check(pair);
  }
};

describe('a sliding-window log bucket', () => {
  const anySteps = fc.array(anyStep, { minLength: 30, maxLength: 80 });

  it("always reports the last window's charges as usage, accounting for refunds", async () => {
    await fc.assert(
      fc.property(anySteps, (steps) => {
        play(steps, ({ level, capacity, reference, nowMs }) =>
          expect(level).toBe(capacity - reference.used(nowMs)),
        );
      }),
      { numRuns: 600 },
    );
  });

  it('returns the minimum sufficient wait, to the millisecond', async () => {
    await fc.assert(
      fc.property(anySteps, fc.integer({ min: 1, max: 9 }), (steps, most) => {
        play(steps, ({ table, slot, capacity, reference, nowMs }) => {
          const amount = Math.min(most, capacity);
          const waitMs = waitMsFor(table, slot, amount, nowMs);
          expect(capacity - reference.used(nowMs + waitMs)).toBeGreaterThanOrEqual(amount);
          if (waitMs > 0) expect(capacity - reference.used(nowMs + waitMs - 1)).toBeLessThan(amount);
        });
      }),
      { numRuns: 300 },
    );
  });

  it('never exceeds its capacity', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 2, limit: 2, windowMs: WINDOW_MS, side: 'Log' }, 2, 0);
    expect(waitMsFor(table, slot, 3, 0)).toBe(Number.POSITIVE_INFINITY);
  });

  it('is full one window after starting below capacity', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, { capacity: 5, limit: 5, windowMs: WINDOW_MS, side: 'Log' }, 2, 7);
    expect(waitMsFor(table, slot, 5, 7)).toBe(WINDOW_MS);
    expect(isForgettable(table, slot, 7 + WINDOW_MS - 1)).toBe(false);
    expect(isForgettable(table, slot, 7 + WINDOW_MS)).toBe(true);
  });
});

describe('a bucket switched to or from strict mode', () => {
  const even = { capacity: 10, limit: 10, windowMs: WINDOW_MS };

  it('keeps its usage', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, even, 10, 0);
    chargeMarked(table, slot, 6);
    reshapeBucket(table, slot, { ...even, side: 'Log' }, 25);
    expect(table.levelOf(slot)).toBe(9);
    expect(waitMsFor(table, slot, 10, 25)).toBe(WINDOW_MS);
    reshapeBucket(table, slot, even, 50);
    expect(table.levelOf(slot)).toBe(9);
    table.refill(slot, 55);
    expect(table.levelOf(slot)).toBe(10);
  });

  it('does not refund earlier calls', () => {
    const table = new BucketTable();
    const slot = allocateBucket(table, even, 10, 0);
    const before = chargeMarked(table, slot, 10);
    reshapeBucket(table, slot, { ...even, side: 'Log' }, 0);
    const logged = chargeMarked(table, slot, 0);
    table.refill(slot, 1);
    table.close(slot, before, 10, 0);
    expect(table.levelOf(slot)).toBe(0);
    reshapeBucket(table, slot, even, 1);
    table.close(slot, logged, 0, 0);
    expect(table.levelOf(slot)).toBe(0);
    expect(isForgettable(table, slot, 1 + WINDOW_MS)).toBe(true);
  });
});

it('a log of many small charges stays short, and never releases one early', () => {
  const [log, windowMs, charges] = [new WindowLog(100_000), 100_000, 50_000];
  const [capacity, row] = [10 ** 9, { limit: 10 ** 9, open: 0 }];
  let level = capacity;
  for (let atMs = 0; atMs < charges; atMs++)
    level = log.advance({ ...row, capacity, level: level - 1, atMs, mark: atMs }, atMs + 1);
  expect(log.snapshot(charges).length).toBeLessThanOrEqual(11_000);
  const usedAt = (nowMs: number): number => {
    level = log.advance({ ...row, capacity, level, atMs: nowMs, mark: charges }, nowMs);
    return capacity - level;
  };
  expect(usedAt(windowMs + 30_049)).toBeGreaterThanOrEqual(charges - 30_050);
  expect(usedAt(windowMs + charges)).toBe(0);
});
