// The decider's port to limits that several sidecars share. `core/lease/sidecar/` implements it with leased shares.

import type { Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { DecideRequest } from '../chain/decide-request.ts';
import type { KeyTable } from '../key/key-table.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Standings } from '../view/standing.ts';

/** The tables in which a decider keeps its limits. */
export type LimitTables = {
  readonly buckets: BucketTable;
  readonly keys: KeyTable;
  readonly standings: Standings;
  /** The units of a bucket that open calls have reserved since `sinceMs`. */
  reservedOf(slot: Slot, sinceMs: number): number;
};

/** Keeps the units that this process may spend of shared buckets. Time is whole monotonic milliseconds. */
export interface SharedBuckets {
  /** Activates these rules. */
  apply(rules: readonly LimitRule[], nowMs: number): void;
  /** True if this process can decide the call under this bucket; false if it must reserve at the bucket's owner. */
  isLocal(rule: LimitRule, slot: Slot, demand: SharedDemand, nowMs: number): boolean;
  /** The owner is unavailable, and `failureMode` lets this process enforce the whole limit alone. */
  takeOver(slot: Slot, nowMs: number): void;
  /** A call with these buckets is about to be settled. */
  beforeSettling(slots: Int32Array, nowMs: number): void;
  /** The call that was allowed at `sinceMs` is settled. Its refunds are passed on to the owners. */
  afterSettling(slots: Int32Array, sinceMs: number, nowMs: number): void;
  /** Calls `look` as if this process held all remaining units of these buckets. */
  lookAtAll<T>(slots: Iterable<Slot>, look: () => T): T;
  /** True while the bucket must keep its slot. */
  isPinned(slot: Slot): boolean;
}

/** A call under a shared limit. `isNew`: this is its first attempt, which counts towards the demand of this process. */
export type SharedDemand = Pick<DecideRequest, 'call' | 'cost'> & { readonly isNew: boolean };
