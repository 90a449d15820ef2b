// How long one bucket makes a newcomer wait, behind those who are held on it: what is asked of its level depends on what
// kind of bucket it is.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { roomAtMs, roomBehind, type WindowRoom } from '../bucket/window-room.ts';
import type { Demand } from '../chain/engine.ts';
import type { HoldQueue } from './hold-queue.ts';
import type { WantedPlace } from './retry-time.ts';
import { ServiceTime } from './service-time.ts';

/** Whoever waits for a call to end comes back after this time at the latest: clients take longer waits for final. */
const LONGEST_END_MS = 30_000;

/** Callers who are told the same time are spread over so much of it. */
const MAX_SPREAD_MS = 5_000;

/** Keeps callers who are told the same wait from coming back together. The same caller, the same time. */
export function spreadMs(callerHash: number, waitMs: number): number {
  if (waitMs === Number.POSITIVE_INFINITY) return 0;
  return Math.floor(Math.min(MAX_SPREAD_MS, waitMs / 10) * ((callerHash >>> 0) / 2 ** 32));
}

/** The waits at every bucket. Knows nothing of places that were promised. */
export class NewCallWait {
  readonly #buckets: BucketTable;
  readonly #holds: HoldQueue;
  readonly #serviceTime = new ServiceTime();

  constructor(buckets: BucketTable, holds: HoldQueue) {
    this.#buckets = buckets;
    this.#holds = holds;
  }

  /** A call took so long that others may have waited for the end of at this bucket. */
  learn(slot: Slot, tookMs: number): void {
    this.#serviceTime.learn(slot, tookMs);
  }

  /** The bucket was given back. */
  forget(slot: Slot): void {
    this.#serviceTime.forget(slot);
  }

  /**
   * Milliseconds until a newcomer could be served behind this share of those who are held, if nobody else came; Infinity for
   * never.
   */
  waitMs({ slot, amount, waitMs, missing, returnable }: Demand, share = 1): number {
    const room = this.#roomOf(slot, share);
    if (room !== undefined) return Math.max(waitMs, roomAtMs(room, [], amount) - room.nowMs);
    if (this.#buckets.isGauge(slot)) {
      return Math.ceil(this.#placeMs(slot) * (share * this.#holds.length(slot) + 1));
    }
    // The next period brings all of a budget at once; a call that ends may bring enough.
    if (this.#buckets.isBudget(slot))
      return missing <= returnable
        ? Math.min(waitMs, LONGEST_END_MS, Math.ceil(this.#serviceTime.ofMs(slot)))
        : waitMs;
    return waitMs + Math.ceil(share * this.#heldMs(slot));
  }

  /** When a refused caller may come back for this bucket. `tell` asks the line of the bucket; that of a budget has none. */
  dueMs(
    callerHash: number,
    demand: Demand,
    nowMs: number,
    tell: (slot: Slot, wanted: WantedPlace) => number,
  ): number {
    const { slot, amount } = demand;
    const earliestMs = nowMs + this.waitMs(demand);
    if (this.#buckets.isBudget(slot)) return earliestMs + spreadMs(callerHash, earliestMs - nowMs);
    if (this.#buckets.isGauge(slot)) {
      const msPerUnit = this.#placeMs(slot);
      const emptyAtMs = earliestMs - msPerUnit;
      const capacityMs = Number.POSITIVE_INFINITY;
      return tell(slot, { callerHash, amount, leastMs: nowMs, earliestMs, emptyAtMs, msPerUnit, capacityMs });
    }
    const leastMs = nowMs + demand.waitMs;
    const room = this.#roomOf(slot, 1);
    if (room !== undefined) {
      const msPerUnit = room.lastsMs / Math.max(1, room.capacity);
      return tell(slot, { callerHash, amount, leastMs, earliestMs, room, msPerUnit });
    }
    const capacity = this.#buckets.capacityOf(slot);
    return tell(slot, {
      callerHash,
      amount,
      leastMs,
      earliestMs,
      emptyAtMs: this.#buckets.emptyAtMs(slot, nowMs) + this.#heldMs(slot),
      msPerUnit: this.#buckets.refillMs(slot, 1),
      capacityMs: this.#buckets.refillMs(slot, capacity),
    });
  }

  /**
   * How long those who are held keep the bucket busy, at most. Each is served at a whole millisecond, and a bucket that is
   * full before it earns nothing until then.
   */
  #heldMs(slot: Slot): number {
    const refillMs = this.#buckets.refillMs(slot, this.#holds.heldAmount(slot));
    const spare = this.#buckets.capacityOf(slot) - this.#holds.largestAmount(slot);
    const isFullEarly = this.#buckets.refillMs(slot, spare) < 1;
    const isEarnedInWholeMs = Number.isInteger(this.#buckets.refillMs(slot, 1));
    return isFullEarly && !isEarnedInWholeMs ? refillMs + this.#holds.length(slot) : refillMs;
  }

  /** Of a bucket with a side: its room behind this share of those who are held. */
  #roomOf(slot: Slot, share: number): WindowRoom | undefined {
    const room = this.#buckets.roomOf(slot);
    return room && roomBehind(room, Math.ceil(share * this.#holds.heldAmount(slot)));
  }

  /** How far apart calls under a gauge end when all of it is in use. */
  #placeMs(slot: Slot): number {
    return this.#serviceTime.ofMs(slot) / Math.max(1, this.#buckets.capacityOf(slot));
  }
}
