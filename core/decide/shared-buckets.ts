// The decider's port to limits that several sidecars share. `core/lease/sidecar/` implements it with leased shares.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { DecideRequest } from '../chain/decide-request.ts';
import type { KeyTable } from '../key/key-table.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { LimitStatusReader } from '../view/limit-status.ts';

/** The tables in which a decider keeps its limits. */
export type LimitTables = {
  readonly buckets: BucketTable;
  readonly keys: KeyTable;
  readonly statuses: LimitStatusReader;
  /** The units of a bucket that open calls have reserved since `sinceMs`. */
  reservedOf(row: BucketIndex, sinceMs: number): number;
};

/**
 * Tracks this process's leased shares of shared buckets. Times are integer monotonic milliseconds.
 *
 * @example
 * shared.beforeSettling(chain.slots, nowMs);
 * engine.settle(reservation, actual, nowMs);
 * shared.afterSettling(chain.slots, startedAtMs, nowMs);
 */
export interface SharedBuckets {
  /** Activates these rules. */
  apply(rules: readonly LimitRule[], nowMs: number): void;
  /** True if this process can decide the call under this bucket; false if it must reserve at the bucket's owner. */
  isLocal(rule: LimitRule, row: BucketIndex, demand: SharedDemand, nowMs: number): boolean;
  /** Call when the owner is unavailable, and `failureMode` lets this process enforce the whole limit alone. */
  takeOver(row: BucketIndex, nowMs: number): void;
  /** Call before settling a call that uses these buckets. */
  beforeSettling(rows: Int32Array, nowMs: number): void;
  /** Call after settling a call that was allowed at `sinceMs`. Forwards its refunds to the owners. */
  afterSettling(rows: Int32Array, sinceMs: number, nowMs: number): void;
  /**
   * Calls `look` while these buckets temporarily include the units available elsewhere, so that it sees the whole limit
   * rather than the local share.
   */
  withRemoteUnits<T>(rows: Iterable<BucketIndex>, look: () => T): T;
  /** Whether the bucket must not be evicted. */
  isPinned(row: BucketIndex): boolean;
}

/** A call under a shared limit. `isNew`: this is its first attempt, which counts towards the demand of this process. */
export type SharedDemand = Pick<DecideRequest, 'call' | 'cost'> & { readonly isNew: boolean };
