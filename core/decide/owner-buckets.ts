// An owner's access to the buckets of its decider, for leasing shares of them to sidecars.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { LimitTables } from './shared-buckets.ts';

/** The decider's tables, plus the queue and persistence operations that an owner needs. */
export type DeciderTables = LimitTables & {
  /** True if calls are held on this bucket. */
  isAwaited(slot: Slot): boolean;
  /** Call when units were returned to the bucket, so that its held calls are retried. */
  freed(slot: Slot, nowMs: number): void;
  /** Marks the bucket as charged. See `DurableUse.touch`. */
  touch(slot: Slot): void;
};

/** Tracks which buckets have leased shares. Times are integer monotonic milliseconds. */
export class OwnerBuckets {
  readonly tables: DeciderTables;
  readonly #leased = new Set<Slot>();

  constructor(tables: DeciderTables) {
    this.tables = tables;
  }

  /** The values of `rule.per`, by bucket. */
  keysOf(rule: LimitRule): ReadonlyMap<Slot, readonly string[]> {
    return new Map(Array.from(this.tables.keys.entriesOf(rule), ({ slot, key }) => [slot, key]));
  }

  /** Marks the bucket as leased, so that it is not evicted. */
  pin(slot: Slot): void {
    this.#leased.add(slot);
  }

  /** Call when no sidecar has a share of this bucket any more. */
  unpin(slot: Slot): void {
    this.#leased.delete(slot);
    this.tables.standings.setElsewhere(slot, undefined);
  }

  /** True between `pin` and `unpin`. */
  isLeased(slot: Slot): boolean {
    return this.#leased.has(slot);
  }

  /** Runs `decide` with the `kept` units temporarily deducted from their buckets. */
  keeping<T>(kept: ReadonlyMap<Slot, number>, decide: () => T): T {
    for (const [slot, units] of kept) this.tables.buckets.chargeMore(slot, units);
    const decided = decide();
    for (const [slot, units] of kept) this.tables.buckets.chargeMore(slot, -units);
    return decided;
  }

  /** Counts units that calls used, here or from shares, towards `KeyStanding.usedPerS`. */
  countUse(slot: Slot, units: number, nowMs: number): void {
    this.tables.standings.countUse(slot, units, nowMs);
  }
}
