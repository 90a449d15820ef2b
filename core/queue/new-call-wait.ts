// Estimates how long a new call must wait for one bucket, behind the held calls. Each kind of bucket has its own
// formula.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { emptyAtMs, refillMsFor, roomOf } from '../bucket/bucket-waits.ts';
import { roomAtMs, roomBehind, type WindowRoom } from '../bucket/window-room.ts';
import type { Demand } from '../chain/demand-calculator.ts';
import type { HoldQueue } from './hold-queue.ts';
import type { RetryRequest } from './retry-time.ts';
import type { ServiceTimes } from './service-times.ts';

/** The longest retry time while waiting for open calls to end. Clients treat longer waits as final. */
const LONGEST_END_MS = 30_000;

/** The maximum jitter added to a wait. */
const MAX_RETRY_JITTER_MS = 5_000;

/** Jitter that keeps callers with the same wait from retrying together. It is deterministic for each caller. */
export function retryJitterMs(callerHash: number, waitMs: number): number {
  if (waitMs === Number.POSITIVE_INFINITY) return 0;
  return Math.floor(Math.min(MAX_RETRY_JITTER_MS, waitMs / 10) * ((callerHash >>> 0) / 2 ** 32));
}

/** Estimates waits for all buckets. Ignores the promises in the retry queue. */
export class NewCallWait {
  readonly #buckets: BucketTable;
  readonly #holds: HoldQueue;
  readonly #serviceTimes: ServiceTimes;

  constructor(buckets: BucketTable, holds: HoldQueue, serviceTimes: ServiceTimes) {
    this.#buckets = buckets;
    this.#holds = holds;
    this.#serviceTimes = serviceTimes;
  }

  /**
   * Estimates how long a new call would wait behind the fraction `share` of the held calls, assuming that no other call
   * arrives. Returns Infinity if it would never fit.
   */
  waitMs({ row, amount, waitMs, missing, returnable }: Demand, share = 1): number {
    const room = this.#roomOf(row, share);
    if (room !== undefined) return Math.max(waitMs, roomAtMs(room, [], amount) - room.nowMs);
    if (this.#buckets.isGauge(row)) {
      return Math.ceil(this.#endIntervalMs(row) * (share * this.#holds.length(row) + 1));
    }
    // A new period restores the whole budget at once. Before that, a call that ends may refund enough.
    if (this.#buckets.isBudget(row))
      return missing <= returnable
        ? Math.min(waitMs, LONGEST_END_MS, Math.ceil(this.#serviceTimes.expectedMs(row)))
        : waitMs;
    return waitMs + Math.ceil(share * this.#heldMs(row));
  }

  /**
   * Returns the time at which a denied caller may retry for this bucket. `enqueue` obtains a time from the retry queue.
   * Budgets have no retry queue.
   */
  dueMs(
    callerHash: number,
    demand: Demand,
    nowMs: number,
    enqueue: (row: BucketIndex, wanted: RetryRequest) => number,
  ): number {
    const { row, amount } = demand;
    const earliestMs = nowMs + this.waitMs(demand);
    if (this.#buckets.isBudget(row)) return earliestMs + retryJitterMs(callerHash, earliestMs - nowMs);
    if (this.#buckets.isGauge(row)) {
      const msPerUnit = this.#endIntervalMs(row);
      const emptyAtMs = earliestMs - msPerUnit;
      const capacityMs = Number.POSITIVE_INFINITY;
      return enqueue(row, {
        callerHash,
        amount,
        leastMs: nowMs,
        earliestMs,
        emptyAtMs,
        msPerUnit,
        capacityMs,
      });
    }
    const leastMs = nowMs + demand.waitMs;
    const room = this.#roomOf(row, 1);
    if (room !== undefined) {
      const msPerUnit = room.lastsMs / Math.max(1, room.capacity);
      return enqueue(row, { callerHash, amount, leastMs, earliestMs, room, msPerUnit });
    }
    const capacity = this.#buckets.capacityOf(row);
    return enqueue(row, {
      callerHash,
      amount,
      leastMs,
      earliestMs,
      emptyAtMs: emptyAtMs(this.#buckets, row, nowMs) + this.#heldMs(row),
      msPerUnit: refillMsFor(this.#buckets, row, 1),
      capacityMs: refillMsFor(this.#buckets, row, capacity),
    });
  }

  /**
   * An upper bound on the time to serve the held calls. It allows for lost refill: calls are served on millisecond
   * boundaries, and a bucket that fills earlier stops refilling until then.
   */
  #heldMs(row: BucketIndex): number {
    const refillMs = refillMsFor(this.#buckets, row, this.#holds.heldAmount(row));
    const spare = this.#buckets.capacityOf(row) - this.#holds.largestAmount(row);
    const isFullEarly = refillMsFor(this.#buckets, row, spare) < 1;
    const isRefilledInWholeMs = Number.isInteger(refillMsFor(this.#buckets, row, 1));
    return isFullEarly && !isRefilledInWholeMs ? refillMs + this.#holds.length(row) : refillMs;
  }

  /**
   * For a sliding window log or a session set, returns the free capacity after the fraction `share` of the held calls
   * has been served.
   */
  #roomOf(row: BucketIndex, share: number): WindowRoom | undefined {
    const room = roomOf(this.#buckets, row);
    return room && roomBehind(room, Math.ceil(share * this.#holds.heldAmount(row)));
  }

  /** The mean time between call completions when all slots of a concurrency limit are in use. */
  #endIntervalMs(row: BucketIndex): number {
    return this.#serviceTimes.expectedMs(row) / Math.max(1, this.#buckets.capacityOf(row));
  }
}
