// Gives the owner of shared limits access to its decider's buckets, so that it can lease shares to sidecars.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { PrioritySlots } from '../queue/priority-slots.ts';
import type { LimitTables } from './shared-buckets.ts';

/** The decider's tables, plus the queue and persistence operations that an owner needs. */
export type DeciderTables = LimitTables & {
  readonly prioritySlots: Pick<PrioritySlots, 'keptFrom' | 'addRunning'>;
  /** The units of a budget that running calls may still need. */
  marginOf(row: BucketIndex): number;
  /** True if calls are held on this bucket. */
  isAwaited(row: BucketIndex): boolean;
  /** Call when units were returned to the bucket, so that its held calls are retried. */
  freed(row: BucketIndex, nowMs: number): void;
  /** Marks the bucket as charged. See `DurableUsage.touch`. */
  touch(row: BucketIndex): void;
};

/** Tracks which buckets have leased shares. Times are integer monotonic milliseconds. */
export class OwnerBuckets {
  readonly tables: DeciderTables;
  readonly #leased = new Set<BucketIndex>();

  constructor(tables: DeciderTables) {
    this.tables = tables;
  }

  /** Returns the key of each of the rule's buckets. A key is a list of `rule.per` values. */
  keysOf(rule: LimitRule): ReadonlyMap<BucketIndex, readonly string[]> {
    return new Map(Array.from(this.tables.keys.entriesOf(rule), ({ row, key }) => [row, key]));
  }

  /** Marks the bucket as leased, so that it is not evicted. */
  pin(row: BucketIndex): void {
    this.#leased.add(row);
  }

  /** Call when no sidecar has a share of this bucket any more. */
  unpin(row: BucketIndex): void {
    this.#leased.delete(row);
    this.tables.statuses.setElsewhere(row, undefined);
  }

  /** True between `pin` and `unpin`. */
  isLeased(row: BucketIndex): boolean {
    return this.#leased.has(row);
  }

  /** Runs `decide` with the `kept` units temporarily deducted from their buckets. */
  withDeducted<T>(kept: ReadonlyMap<BucketIndex, number>, decide: () => T): T {
    for (const [row, units] of kept) this.tables.buckets.chargeMore(row, units);
    const decided = decide();
    for (const [row, units] of kept) this.tables.buckets.chargeMore(row, -units);
    return decided;
  }

  /** Runs `decide` with the waits of these buckets computed as if no allowance were set aside. Their refill is unchanged. */
  withWholeRate<T>(rows: readonly BucketIndex[], decide: () => T): T {
    this.tables.buckets.expectsWholeRate = rows;
    const decided = decide();
    this.tables.buckets.expectsWholeRate = [];
    return decided;
  }

  /**
   * Adds units to the usage rate reported in `KeyStatus.usedPerS`. The units may have been used in this process or from
   * leased shares.
   */
  countUsage(row: BucketIndex, units: number, nowMs: number): void {
    this.tables.statuses.countUsage(row, units, nowMs);
  }
}
