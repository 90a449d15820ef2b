// Implements `budget.resetAfterIdle`. An idle key's usage is reset to 0, so that its bucket can be evicted.
//
// The reset time is saved with a margin, like the usage itself. Most calls then need no write, and a restart never
// makes the reset happen earlier.
//
// A denied call keeps its key active, but not an overflow bucket. New keys would otherwise keep a spent one forever.

import { isForgettable } from '../bucket/bucket-lifecycle.ts';
import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { isSpending } from '../bucket/bucket-usage.ts';
import { idleEndOf, restartBudget, setIdleEnd } from '../bucket/budget-rows.ts';
import type { IdleEnd } from '../bucket/saved-usage.ts';
import { isMap } from '../common/plain-value.ts';
import type { UsageTracker } from '../key/usage-tracker.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Chain } from './chain.ts';

/**
 * The margin added to the saved reset time, as a fraction of the idle time. A key may be reset up to this much later.
 */
const AHEAD_SHARE = 1 / 16;

/** Validates JSON data as an IdleEnd. */
export function isIdleEnd(data: unknown): data is IdleEnd {
  return isMap(data) && Number.isFinite(data.afterMs) && Number.isFinite(data.atMs);
}

/** True if the idle deadline is so far in the future that the clock must have been set back. */
function isTooLate({ afterMs, atMs }: IdleEnd, wallMs: number): boolean {
  return atMs > wallMs + 2 * afterMs;
}

/** What the decider knows about a bucket. */
export type IdleRows = {
  /** Whether the bucket has held calls or leased shares. */
  isInUse(row: BucketIndex): boolean;
  isOverflow(row: BucketIndex): boolean;
};

/** Resets the budgets of idle keys. Times are integer monotonic milliseconds. */
export class IdleBudgets {
  /** True if an active rule has `resetAfterIdle`. Otherwise callers need not invoke `called` and `charged`. */
  isOn = false;
  /** Whether some calls may not have been reported to this process yet. No key is reset while this is true. */
  isInDoubt = false;
  readonly #buckets: BucketTable;
  readonly #tracker: UsageTracker | undefined;
  readonly #rows: IdleRows;
  /** The buckets that had a call since the last `catchUp`, with their idle times. */
  readonly #called = new Map<BucketIndex, number>();

  constructor(buckets: BucketTable, tracker: UsageTracker | undefined, rows: IdleRows) {
    this.#buckets = buckets;
    this.#tracker = tracker;
    this.#rows = rows;
  }

  /** Call this before deciding a call. It counts as activity of its keys regardless of the decision. */
  called({ rules, rows }: Chain, nowMs: number): void {
    for (let at = 0; at < rows.length; at++) {
      const row = rows[at] as BucketIndex;
      const { idleMs } = rules[at] as LimitRule;
      if (idleMs === undefined || !this.#buckets.isBudget(row)) continue;
      if (this.#isOver(row, idleMs, nowMs) && this.#tracker?.tryRefresh?.(row) !== false)
        this.#restart(row, nowMs);
      if (!this.#rows.isOverflow(row)) this.#noteCall(row, idleMs, nowMs);
    }
  }

  /** Call this when a call is charged. It then counts as activity of its overflow buckets too. */
  charged({ rules, rows }: Chain, nowMs: number): void {
    for (let at = 0; at < rows.length; at++) {
      const row = rows[at] as BucketIndex;
      const { idleMs } = rules[at] as LimitRule;
      if (idleMs !== undefined && this.#rows.isOverflow(row) && this.#buckets.isBudget(row))
        this.#noteCall(row, idleMs, nowMs);
    }
  }

  #noteCall(row: BucketIndex, idleMs: number, nowMs: number): void {
    this.#keep(row, idleMs, nowMs);
    this.#called.set(row, idleMs);
  }

  /**
   * Call this after setting the wall clock. It may have jumped, as after a suspend, so recent calls count as made now.
   */
  catchUp(nowMs: number): void {
    for (const [row, idleMs] of this.#called) if (this.#buckets.isBudget(row)) this.#keep(row, idleMs, nowMs);
    this.#called.clear();
  }

  /** Resets the bucket if its idle time is over. Editing `resetAfterIdle` restarts the idle time. */
  sweep(row: BucketIndex, { idleMs }: LimitRule, nowMs: number): void {
    if (!this.#buckets.isBudget(row) || !this.#needsChange(row, idleMs, nowMs)) return;
    // Another process may have used the key since this one last did.
    if (this.#tracker?.tryRefresh?.(row) === false || !this.#needsChange(row, idleMs, nowMs)) return;
    if (idleMs === undefined) this.#set(row, undefined);
    else if (this.#isOver(row, idleMs, nowMs)) this.#restart(row, nowMs);
    else this.#keep(row, idleMs, nowMs);
  }

  #needsChange(row: BucketIndex, idleMs: number | undefined, nowMs: number): boolean {
    const end = idleEndOf(this.#buckets, row);
    if (idleMs === undefined) return end !== undefined;
    return (
      this.#isOver(row, idleMs, nowMs) ||
      this.#isBusy(row) ||
      (end?.afterMs !== idleMs && !isForgettable(this.#buckets, row, nowMs)) ||
      (end !== undefined && isTooLate(end, this.#buckets.wallMs(nowMs)))
    );
  }

  /** Call when the bucket is evicted. */
  forget(row: BucketIndex): void {
    this.#called.delete(row);
  }

  #isOver(row: BucketIndex, idleMs: number, nowMs: number): boolean {
    const end = idleEndOf(this.#buckets, row);
    const wallMs = this.#buckets.wallMs(nowMs);
    if (end?.afterMs !== idleMs || wallMs < end.atMs) return false;
    // A clock that was set back may jump forward to its earlier time again. Such a jump does not mean that the key was
    // idle.
    const { formerMs = wallMs } = end;
    if (wallMs < formerMs && !isTooLate({ ...end, atMs: formerMs }, wallMs)) return false;
    return !this.isInDoubt && !this.#called.has(row) && !this.#isBusy(row);
  }

  #isBusy(row: BucketIndex): boolean {
    return this.#buckets.isOpen(row) || isSpending(this.#buckets, row) || this.#rows.isInUse(row);
  }

  #keep(row: BucketIndex, afterMs: number, nowMs: number): void {
    const end = idleEndOf(this.#buckets, row);
    const wallMs = this.#buckets.wallMs(nowMs);
    const leastMs = wallMs + afterMs;
    const isSetBack = end?.afterMs === afterMs && isTooLate(end, wallMs);
    if (end?.afterMs === afterMs && end.atMs >= leastMs && !isSetBack) return;
    const atMs = Math.ceil(leastMs + AHEAD_SHARE * afterMs);
    const formerMs = (isSetBack ? end.atMs : end?.formerMs) ?? atMs;
    this.#set(row, formerMs > atMs ? { afterMs, atMs, formerMs } : { afterMs, atMs });
  }

  #set(row: BucketIndex, end: IdleEnd | undefined): void {
    setIdleEnd(this.#buckets, row, end);
    this.#tracker?.touch([row]);
  }

  #restart(row: BucketIndex, nowMs: number): void {
    restartBudget(this.#buckets, row, nowMs);
    this.#tracker?.touch([row]);
  }
}
