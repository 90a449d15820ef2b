// The interface through which the decider accesses limits that several sidecars share. `core/lease/sidecar/` implements
// it with leased shares.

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
 * shared.beforeSettling(chain.rows, nowMs);
 * engine.settle(reservation, actual, nowMs);
 * shared.afterSettling(chain.rows, startedAtMs, nowMs);
 */
export interface SharedBuckets {
  /** Activates these rules. */
  apply(rules: readonly LimitRule[], nowMs: number): void;
  /**
   * True if this process can decide the call locally for this bucket. False if it must send a reserve request to the
   * bucket's owner.
   */
  isLocal(rule: LimitRule, row: BucketIndex, demand: SharedDemand, nowMs: number): boolean;
  /** Call when the owner is unavailable, and `failureMode` lets this process enforce the whole limit alone. */
  takeOver(row: BucketIndex, nowMs: number): void;
  /** Call before settling a call that uses these buckets. */
  beforeSettling(rows: Int32Array, nowMs: number): void;
  /**
   * Call this after settling a call. It forwards the call's refunds to the owners. `sinceMs` is when the call was
   * allowed.
   */
  afterSettling(rows: Int32Array, sinceMs: number, nowMs: number): void;
  /**
   * Temporarily adds the units that are available elsewhere to these buckets, and calls `look`. The callback therefore
   * sees the entire limit rather than the local share.
   */
  withRemoteUnits<T>(rows: Iterable<BucketIndex>, look: () => T): T;
  /** Whether the bucket must not be evicted. */
  isPinned(row: BucketIndex): boolean;
}

/**
 * A call under a shared limit. `isNew` is true on the call's first attempt, which counts towards this process's demand.
 */
export type SharedDemand = Pick<DecideRequest, 'call' | 'cost'> & { readonly isNew: boolean };
