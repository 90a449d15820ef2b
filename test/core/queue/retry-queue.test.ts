import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { WindowRoom } from '../../../core/bucket/window-room.ts';
import {
  FEW_PROMISES,
  MAX_ALL_PROMISES,
  MAX_PROMISES,
  PROMISE_EXPIRY_MS,
  RetryQueue,
} from '../../../core/queue/retry-queue.ts';
import type { RetryRequest } from '../../../core/queue/retry-time.ts';

/** A bucket of 10 that refills one unit a second and was empty at `emptyAtMs`. */
function want(callerHash: number, amount: number, emptyAtMs: number): RetryRequest {
  const earliestMs = emptyAtMs + 1_000 * amount;
  const bucket = { emptyAtMs, msPerUnit: 1_000, capacityMs: 10_000 };
  return { callerHash, amount, leastMs: earliestMs, earliestMs, ...bucket };
}

const [A, B, C, D] = [1, 2, 3, 4];

describe('the retry queue', () => {
  it('schedules the first caller for when its cost fits, and later callers at the refill rate', () => {
    const line = new RetryQueue();
    expect(line.promise(0, want(A, 5, 0), 0)).toBe(5_000);
    expect(line.promise(0, want(B, 5, 0), 0)).toBe(5_000 + 5_500);
    expect(line.promise(1, want(C, 5, 0), 0)).toBe(5_000);
  });

  it("adds positive per-caller jitter of at most a tenth of the time needed to refill the caller's cost", () => {
    const dues = [0, 2 ** 31, 2 ** 32 - 1].map((hash) => new RetryQueue().promise(0, want(hash, 5, 0), 0));
    expect(dues).toEqual([5_000, 5_250, 5_499]);
    expect(new RetryQueue().promise(0, { ...want(2 ** 32 - 1, 5, 0), msPerUnit: 1e9 }, 0)).toBe(
      5_000 + 4_999,
    );
  });

  it('previews a retry time without reserving it', () => {
    const line = new RetryQueue();
    expect([line.preview(0, want(A, 2, 0), 0), line.size]).toEqual([2_000, 0]);
    line.promise(0, want(A, 2, 0), 0);
    line.promise(0, want(B, 5, 0), 0);
    for (const wanted of [want(A, 2, 0), want(B, 5, 0), want(B, 8, 0), want(C, 1, 0)]) {
      const looked = [line.preview(0, wanted, 500), line.preview(0, wanted, 500)];
      const reference = new RetryQueue();
      reference.promise(0, want(A, 2, 0), 0);
      reference.promise(0, want(B, 5, 0), 0);
      const promised = reference.promise(0, wanted, 500);
      expect(looked).toEqual([promised, promised]);
    }
    // Caller A retried on time and was still denied. It must not queue behind its own promised retry.
    expect(line.preview(0, want(A, 2, 2_000), 2_000)).toBe(4_001);
    expect(line.promise(0, want(A, 2, 2_000), 2_000)).toBe(4_001);
    const late = 7_500 + PROMISE_EXPIRY_MS + 1;
    expect(line.preview(0, want(C, 1, late), late)).toBe(line.promise(0, want(C, 1, late), late));
  });

  it('gives a delayed caller the first gap that is wide enough', () => {
    const line = new RetryQueue();
    line.promise(0, want(A, 2, 0), 0);
    line.promise(0, want(B, 5, 0), 0);
    // An unscheduled call took caller A's units. B has not been postponed yet and retries at 7,500. The bucket has
    // enough at 4,000, and the wait must guarantee that.
    expect(line.promise(0, want(A, 2, 2_000), 2_000)).toBe(4_001);
  });

  it('moves a postponed caller to the end if no gap is wide enough', () => {
    const line = new RetryQueue();
    line.promise(0, want(A, 5, 0), 0);
    line.promise(0, want(B, 2, 0), 0);
    expect(line.promise(0, want(A, 5, 5_000), 5_000)).toBe(7_000 + 5_500);
  });

  it('never postpones a caller twice for another caller', () => {
    const line = new RetryQueue();
    line.promise(0, want(A, 5, 0), 0);
    expect(line.promise(0, want(B, 2, 0), 0)).toBe(7_200);
    expect(line.promise(0, want(A, 5, 5_000), 5_000)).toBe(12_500);
    // Caller B would fit before A, but then A, which was already postponed once, would find too few units at 12,500.
    expect(line.promise(0, want(B, 2, 7_200), 7_200)).toBe(12_200 + 2_200);
  });

  it('delays no caller a second time when the bucket refills faster than the resolution of retry times', () => {
    // The bucket holds one call, and refills it in 1.4 ms.
    const wantOne = (callerHash: number, emptyAtMs: number): RetryRequest => {
      const earliestMs = Math.ceil(emptyAtMs + 1.4);
      const bucket = { emptyAtMs, msPerUnit: 1.4, capacityMs: 1.4 };
      return { callerHash, amount: 1, leastMs: earliestMs, earliestMs, ...bucket };
    };
    const line = new RetryQueue();
    expect([A, B].map((hash) => line.promise(0, wantOne(hash, 0), 0))).toEqual([2, 4]);
    expect(line.promise(0, wantOne(A, 2), 2)).toBe(6);
    // Caller B could be allowed at 5 ms. But the bucket is full at 4.3 ms and stops refilling, so at 6 ms it would have
    // too little for A.
    expect(line.promise(0, wantOne(B, 2.9), 4)).toBe(8);
  });

  it('removes callers that were served or never retried', () => {
    const line = new RetryQueue();
    line.promise(0, want(A, 5, 0), 0);
    line.promise(0, want(B, 5, 0), 0);
    line.keep(0, A, 0);
    expect(line.promise(0, want(C, 1, 0), 0)).toBe(5_500 + 1_100);
    line.sweep(10_500 + PROMISE_EXPIRY_MS);
    expect(line.has(0)).toBe(true);
    line.sweep(10_501 + PROMISE_EXPIRY_MS);
    expect(line.size).toBe(0);
  });
});

describe('the retry queue of a bucket that frees units one at a time', () => {
  /** An exhausted bucket of 2. Its units are freed at 10,000 and 14,000, and each call occupies one for 10 s. */
  const room: WindowRoom = {
    nowMs: 5_000,
    capacity: 2,
    used: 2,
    lastsMs: 10_000,
    releases: () => [
      { atMs: 10_000, units: 1 },
      { atMs: 14_000, units: 1 },
    ],
  };
  const wantOne = (callerHash: number, earliestMs = 10_000): RetryRequest => {
    return { callerHash, amount: 1, leastMs: earliestMs, earliestMs, room, msPerUnit: 5_000 };
  };

  it('schedules each caller for when its unit is freed, with up to 10 percent jitter', () => {
    const line = new RetryQueue();
    expect([A, B, C, D].map((hash) => line.promise(0, wantOne(hash), 5_000))).toEqual([
      10_000, 14_000, 20_500, 24_500,
    ]);
  });

  it('gives a postponed caller priority over the others', () => {
    const line = new RetryQueue();
    for (const hash of [A, B, C]) line.promise(0, wantOne(hash), 5_000);
    // An unscheduled call took the unit promised to caller A, and occupies it until 20,000.
    const taken = {
      ...room,
      nowMs: 10_000,
      releases: () => [
        { atMs: 14_000, units: 1 },
        { atMs: 20_000, units: 1 },
      ],
    };
    expect(line.promise(0, { ...wantOne(A, 14_000), room: taken }, 10_000)).toBe(14_000);
    line.keep(0, A, 14_000);
    // Caller B was due at the same time. It is postponed once, to after A and before C.
    const later = {
      ...taken,
      nowMs: 14_000,
      releases: () => [
        { atMs: 20_000, units: 1 },
        { atMs: 24_000, units: 1 },
      ],
    };
    expect(line.promise(0, { ...wantOne(B, 20_000), room: later }, 14_000)).toBe(20_000);
  });
});

describe('a flood of denied callers', () => {
  /** Caller numbers of 0 and below get no jitter. Each number is a distinct caller. */
  const newCall = (n: number, amount: number, emptyAtMs: number) => want(-n * 2 ** 32, amount, emptyAtMs);

  it('is scheduled after all existing retries, however often those callers retry', async () => {
    // A bucket that refills one unit a millisecond and holds ten: all promises become due during the flood.
    const SMALL_MS = 10;
    const smallWant = (n: number, amount: number, emptyAtMs: number) => {
      const earliestMs = emptyAtMs + amount;
      return {
        ...newCall(n, amount, emptyAtMs),
        earliestMs,
        leastMs: earliestMs,
        msPerUnit: 1,
        capacityMs: SMALL_MS,
      };
    };
    const anyAsk = fc.record({
      // Promises are dropped five seconds after they were due.
      nowMs: fc.nat({ max: 5_000 }),
      emptyAtMs: fc.constantFrom(0, 7, 2_000),
      amount: fc.integer({ min: 1, max: 5 }),
    });
    await fc.assert(
      fc.property(fc.array(anyAsk, { minLength: 2, maxLength: 10 }), (asks) => {
        const line = new RetryQueue();
        const promised = Array.from({ length: MAX_PROMISES }, (_, n) => {
          const amount = 1 + (n % 5);
          return { amount, dueMs: line.promise(0, smallWant(n, amount, 0), 0) };
        });
        for (const { nowMs, emptyAtMs, amount } of asks.toSorted((x, y) => x.nowMs - y.nowMs)) {
          let endMs = emptyAtMs;
          for (const one of promised)
            endMs = Math.max(endMs, Math.max(nowMs, one.dueMs) - SMALL_MS) + one.amount;
          const wanted = smallWant(5_000, amount, emptyAtMs);
          const expected = Math.max(wanted.earliestMs, Math.ceil(endMs + amount * 1.1));
          expect(line.promise(0, wanted, nowMs)).toBe(expected);
        }
        expect(line.promises).toBe(MAX_PROMISES);
      }),
      { numRuns: 30 },
    );
  });

  it('uses bounded memory across buckets, and still gets a few queue positions in each bucket', () => {
    const line = new RetryQueue();
    const slots = MAX_ALL_PROMISES / MAX_PROMISES + 10;
    for (let slot = 0; slot < slots; slot++) {
      for (let n = 0; n < MAX_PROMISES + 1; n++) line.promise(slot, newCall(n, 1, 0), 0);
    }
    expect(line.promises).toBe(MAX_ALL_PROMISES + 10 * FEW_PROMISES);
    const [first, second] = [newCall(1, 1, 0), newCall(2, 1, 0)].map((caller) =>
      line.promise(slots, caller, 0),
    );
    expect(second).toBeGreaterThan(first ?? 0);
    line.keep(slots, -(2 ** 32), 0);
    expect(line.promises).toBe(MAX_ALL_PROMISES + 10 * FEW_PROMISES + 1);
    for (let slot = 0; slot < slots; slot += 2) line.forget(slot);
    line.sweep(10_000_000);
    expect([line.promises, line.size]).toEqual([0, 0]);
  });
});
