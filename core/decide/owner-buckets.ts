// The buckets of an owner, as far as sidecars hold parts of them.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { LimitTables } from './shared-buckets.ts';

/** What a decider keeps its limits in. */
export type DeciderTables = LimitTables & {
  /** Do calls wait for this bucket? */
  isAwaited(slot: Slot): boolean;
  /** It was charged: see DurableUse. */
  touch(slot: Slot): void;
  isUnsaved(slot: Slot): boolean;
};

/** See above. Time is whole monotonic milliseconds. */
export class OwnerBuckets {
  readonly tables: DeciderTables;
  readonly #lent = new Set<Slot>();

  constructor(tables: DeciderTables) {
    this.tables = tables;
  }

  /** The values of `rule.per`, by bucket. */
  keysOf(rule: LimitRule): ReadonlyMap<Slot, readonly string[]> {
    return new Map(Array.from(this.tables.keys.entriesOf(rule), ({ slot, key }) => [slot, key]));
  }

  /** Others may hold something of this bucket: it stays in its slot. */
  pin(slot: Slot): void {
    this.#lent.add(slot);
  }

  /** Nobody holds anything of this bucket any more. */
  unpin(slot: Slot): void {
    this.#lent.delete(slot);
    this.tables.standings.setElsewhere(slot, undefined);
  }

  /** Between `pin` and `unpin`. */
  isLeased(slot: Slot): boolean {
    return this.#lent.has(slot);
  }

  /** Decides as if these buckets had so much less. */
  keeping<T>(kept: ReadonlyMap<Slot, number>, decide: () => T): T {
    for (const [slot, units] of kept) this.tables.buckets.chargeMore(slot, units);
    const decided = decide();
    for (const [slot, units] of kept) this.tables.buckets.chargeMore(slot, -units);
    return decided;
  }

  /** Calls have used so much of a bucket, here or by what was lent: see `KeyStanding`. */
  countUse(slot: Slot, units: number, nowMs: number): void {
    this.tables.standings.countUse(slot, units, nowMs);
  }
}
