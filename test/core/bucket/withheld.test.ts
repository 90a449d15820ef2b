import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { allocateBucket } from '../../../core/bucket/bucket-lifecycle.ts';
import { BucketTable } from '../../../core/bucket/bucket-table.ts';
import { createChain } from '../../../core/chain/chain.ts';
import { Engine, type ReservationId } from '../../../core/chain/engine.ts';
import { amounts, costOf, createRule } from '../sample-rules.ts';

const shape = { capacity: 1_000, limit: 700, windowMs: 9_000 };
const rule = createRule({ unit: 'TotalTokens', shape });

/** One bucket, and the calls that are open in it. */
class Bucket {
  readonly #table = new BucketTable();
  readonly #engine = new Engine(this.#table);
  readonly #slot = allocateBucket(this.#table, shape, shape.capacity, 0);
  readonly #chain = createChain([rule], [this.#slot]);

  reserve(tokens: number, nowMs: number): ReservationId {
    const result = this.#engine.reserve(this.#chain, costOf({ TotalTokens: tokens }), nowMs);
    if (result.kind !== 'allowed') throw new Error('the bucket is too small for this test');
    return result.reservation;
  }

  /** Reserves units for a sidecar that may use them later. */
  lease(tokens: number, nowMs: number): ReservationId {
    const reservation = this.reserve(tokens, nowMs);
    this.#engine.withhold(reservation, nowMs);
    return reservation;
  }

  /** The leased units count as used from now on. */
  release(reservation: ReservationId, nowMs: number): void {
    this.#engine.release(reservation, nowMs);
  }

  settle(reservation: ReservationId, tokens: number, nowMs: number): void {
    this.#engine.settle(reservation, amounts({ TotalTokens: tokens }), nowMs);
  }

  level(nowMs: number): number {
    this.#table.refill(this.#slot, nowMs);
    return this.#table.levelOf(this.#slot);
  }
}

/** A local call, and a lease that is never used. */
type Step = {
  readonly afterMs: number;
  readonly reserved: number;
  readonly used: number;
  readonly leased: number;
  readonly endsOne: boolean;
  readonly takesBackOne: boolean;
};

const steps: fc.Arbitrary<Step[]> = fc.array(
  fc.record({
    afterMs: fc.nat(400),
    reserved: fc.integer({ min: 1, max: 30 }),
    used: fc.nat(40),
    leased: fc.integer({ min: 1, max: 30 }),
    endsOne: fc.boolean(),
    takesBackOne: fc.boolean(),
  }),
  { maxLength: 12 },
);

/** The final level, with or without the leases. */
function play(given: readonly Step[], isLeasing: boolean): number {
  const bucket = new Bucket();
  const open: { readonly id: ReservationId; readonly used: number }[] = [];
  const leased: ReservationId[] = [];
  let nowMs = 0;
  const takeBack = (reservations: readonly ReservationId[]): void => {
    for (const reservation of reservations) {
      bucket.release(reservation, nowMs);
      bucket.settle(reservation, 0, nowMs);
    }
  };
  for (const step of given) {
    nowMs += step.afterMs;
    open.push({ id: bucket.reserve(step.reserved, nowMs), used: step.used });
    if (isLeasing) leased.push(bucket.lease(step.leased, nowMs));
    for (const { id, used } of open.splice(0, step.endsOne ? 1 : 0)) bucket.settle(id, used, nowMs);
    takeBack(leased.splice(0, step.takesBackOne ? 1 : 0));
  }
  nowMs += 100;
  takeBack(leased);
  return bucket.level(nowMs);
}

describe('a reservation set aside for a sidecar', () => {
  it('has no lasting effect if the sidecar never uses it, regardless of concurrent calls', async () => {
    await fc.assert(
      fc.property(steps, (given) => {
        expect(play(given, true)).toBe(play(given, false));
      }),
    );
  });

  it('behaves like any other reservation once it is used', () => {
    const bucket = new Bucket();
    const reservation = bucket.lease(100, 0);
    bucket.release(reservation, 5_000);
    expect(bucket.level(5_000)).toBe(900);
    bucket.settle(reservation, 40, 5_000);
    expect(bucket.level(5_000)).toBe(960);
  });
});
