// Tracks the usage of an owner's budgets and slow-refilling buckets, which must persist across restarts because they
// would otherwise start full.
//
// Usage is saved ahead in steps, as in the hi/lo algorithm. Before a call is sent, the saved usage covers its charge
// plus half a step, so most calls need no write. After a crash the saved usage counts as spent. No spending is ever
// lost, and a crash costs at most one step: 1/64 of the limit, and for a budget no more than its usage in the last few
// minutes.

import type { BucketIndex, BucketShape } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { isMoved, isStale, usageOf, usedSince } from '../bucket/bucket-usage.ts';
import { extrasOf } from '../bucket/budget-rows.ts';
import { shapeOf } from '../bucket/lease-rows.ts';
import type { SavedUsage } from '../bucket/saved-usage.ts';
import { JUMP_MS } from '../bucket/wall-clock.ts';
import type { BucketName } from './key-name.ts';
import { RecentUsage } from './recent-usage.ts';
import type { SavedBooks } from './saved-books.ts';
import type { UsageTracker } from './usage-tracker.ts';

export type { BucketName };

/** The persisted usage of one bucket. */
export type UsageRecord = BucketName &
  SavedUsage & {
    /** For a budget: the breakdown of `used`. Earlier versions did not save it. */
    readonly books?: SavedBooks | undefined;
  };

/** A bucket is persisted if it takes longer than this to refill completely. */
export const SLOW_MS = 60_000;

/** The save-ahead step is at most the bucket's capacity divided by this number. */
const SAVE_STEPS = 64;

/**
 * The changes that must be written atomically before a charged call is sent. Delete `forgotten` first, then write
 * `records`.
 */
export type DueUsage = {
  readonly forgotten: readonly BucketName[];
  readonly records: readonly UsageRecord[];
  /** The bucket of each record, in the same order. */
  readonly rows: readonly BucketIndex[];
  /** The write includes every charge made before `DurableUsage.version` reached this value. */
  readonly version: number;
};

type TrackedBucket = {
  readonly name: BucketName;
  /** True if the bucket was initialized from saved usage. */
  isResumed: boolean;
  /** The saved usage, if any. */
  saved: SavedUsage | undefined;
  /** The value of `version` when `rewrite` was last called. It is cleared once a later write succeeds. */
  rewriteAt?: number | undefined;
  /** The lowest usage sent in any write since the last confirmed one. Any of those writes may have replaced `saved`. */
  lowestSent?: SavedUsage | undefined;
};

/**
 * True if buckets of this shape must persist their usage across restarts. Active sessions are not saved, so no session
 * is active after a restart.
 */
export function isDurable({ capacity, limit, windowMs, calendar, side }: BucketShape): boolean {
  if (side === 'Sessions') return false;
  return calendar !== undefined || (limit > 0 && capacity * windowMs > SLOW_MS * limit);
}

/**
 * True if a successor process can recover the bucket's usage: either it is persisted, or the bucket never refills and
 * its consumers report their usage.
 */
export function isRemembered(shape: BucketShape): boolean {
  return isDurable(shape) || shape.windowMs === 0 || shape.side === 'Sessions';
}

/**
 * Returns the save-ahead step: the maximum amount by which saved usage may exceed actual usage. This is also the most
 * that a crash can cost.
 */
export function saveStepOf(capacity: number): number {
  return Math.ceil(capacity / SAVE_STEPS);
}

/** True if the bucket has usage, top-ups or a hub's lease. */
function hasContent({ used, extras, chunk, accounts }: SavedUsage): boolean {
  return used > 0 || (extras ?? chunk ?? accounts) !== undefined;
}

/** Tracks each bucket's saved usage to determine which writes are due. Only this process writes the storage. */
export class DurableUsage implements UsageTracker {
  readonly #buckets: BucketTable;
  readonly #names = new Map<BucketIndex, BucketName>();
  readonly #tracked = new Map<BucketIndex, TrackedBucket>();
  readonly #touched = new Set<BucketIndex>();
  #forgotten: BucketName[] = [];
  readonly #recent = new RecentUsage();
  #version = 0;
  #savedVersion = 0;

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
  }

  /** Tracks a new bucket, which may have been used before. `saved` is its saved usage. */
  track(row: BucketIndex, name: BucketName, saved: SavedUsage | undefined): void {
    this.#names.set(row, name);
    if (!isDurable(shapeOf(this.#buckets, row))) return;
    this.#tracked.set(row, { name, isResumed: saved !== undefined, saved });
    if (saved === undefined || isMoved(this.#buckets, row, saved)) this.#touched.add(row);
  }

  /**
   * Call when the bucket's limit has changed. The bucket may now need persisting, and its saved usage may no longer
   * cover its actual usage. A bucket that no longer needs persisting stays tracked until it is full.
   */
  reshaped(row: BucketIndex): void {
    const name = this.#names.get(row);
    if (name === undefined) return;
    if (!this.#tracked.has(row)) this.track(row, name, undefined);
    if (this.#tracked.has(row)) this.#touched.add(row);
  }

  /** Call when the bucket is evicted. An evicted bucket is full, so its record can be deleted. */
  forget(row: BucketIndex): void {
    this.#names.delete(row);
    const tracked = this.#tracked.get(row);
    if (tracked === undefined) return;
    this.#tracked.delete(row);
    this.#touched.delete(row);
    this.#recent.forget(row);
    if (tracked.saved !== undefined) this.#forgotten.push(tracked.name);
  }

  /** Marks these buckets as charged or refunded. */
  touch(rows: ArrayLike<BucketIndex>): void {
    if (this.#tracked.size === 0) return;
    for (let i = 0; i < rows.length; i++) {
      const row = rows[i] as BucketIndex;
      if (this.#tracked.has(row)) this.#touched.add(row);
    }
  }

  /**
   * Forces a rewrite of this bucket's record after its accounting has changed, even if the record still covers the
   * usage.
   */
  rewrite(row: BucketIndex): void {
    const tracked = this.#tracked.get(row);
    if (tracked === undefined) return;
    tracked.rewriteAt = this.#version;
    this.#touched.add(row);
  }

  /** Counts units of a budget that calls have used. A refund is negative. */
  countUsage(row: BucketIndex, units: number): void {
    if (units !== 0) this.#recent.add(row, units);
  }

  /** Reduces the save-ahead margin of budgets whose usage has slowed. Call it every few seconds. */
  sweep(nowMs: number): void {
    this.touch(this.#recent.advance(nowMs));
  }

  /** A counter that each `due` increments. See `isUnsaved`. */
  get version(): number {
    return this.#version;
  }

  /**
   * True if any of these buckets had unsaved usage at the last `due`. If `version` is given, only charges made before
   * that version count, because a busy bucket may be charged again during every write.
   */
  isUnsaved(rows: Iterable<BucketIndex>, version = Number.POSITIVE_INFINITY): boolean {
    if (version < this.#savedVersion) return false;
    for (const row of rows) if (this.#touched.has(row)) return true;
    return false;
  }

  /** The bucket's currently saved usage. */
  savedOf(row: BucketIndex): SavedUsage | undefined {
    return this.#tracked.get(row)?.saved;
  }

  /** True if the bucket began with usage that was saved earlier, or by another process. */
  isResumed(row: BucketIndex): boolean {
    return this.#tracked.get(row)?.isResumed === true;
  }

  /**
   * True if the budget's record has usage of a period that only a clock jump has ended. It counts again if the clock is
   * corrected, so it should not be deleted yet.
   */
  isInDoubt(row: BucketIndex, nowMs: number): boolean {
    const [buckets, saved] = [this.#buckets, this.savedOf(row)];
    if (saved === undefined || !buckets.isBudget(row)) return false;
    const isSkipped = (endMs: number): boolean =>
      endMs < buckets.periodEndMs(row) && buckets.clock.hasJumpedOver(endMs, nowMs);
    if (saved.used > 0 && isSkipped(saved.periodEndMs)) return true;
    return saved.skipped?.some(({ endMs }) => isSkipped(endMs)) === true;
  }

  /**
   * Returns the records with a hub's leases that count again if the clock is set to `wallMs`, by bucket. Omits the
   * budgets that have changed since the jump. All other usage returns as skipped usage.
   */
  findRevived(nowMs: number, wallMs: number): Map<BucketIndex, SavedUsage> {
    const revived = new Map<BucketIndex, SavedUsage>();
    if (wallMs >= this.#buckets.wallMs(nowMs) - JUMP_MS) return revived;
    for (const [row, { saved }] of this.#tracked) {
      if (saved === undefined || (saved.chunk ?? saved.accounts) === undefined) continue;
      if (saved.periodEndMs <= wallMs || !this.isInDoubt(row, nowMs)) continue;
      if (!hasContent(this.#usageOf(row, nowMs))) revived.set(row, saved);
    }
    return revived;
  }

  /** True if this budget's top-ups differ from the saved ones. */
  hasUnsavedExtras(row: BucketIndex): boolean {
    const extras = extrasOf(this.#buckets, row);
    return extras !== undefined && extras !== this.#tracked.get(row)?.saved?.extras;
  }

  /**
   * True if this budget's hub lease state differs from what is saved. That state is the chunk in a cluster, or the
   * per-cluster accounts at the hub.
   */
  hasUnsavedChunks(row: BucketIndex): boolean {
    const saved = this.#tracked.get(row)?.saved;
    return (
      saved?.chunk !== this.#buckets.chunks.get(row) || saved?.accounts !== this.#buckets.accounts.get(row)
    );
  }

  /** Returns the name of an existing bucket. */
  nameOf(row: BucketIndex): BucketName {
    return this.#names.get(row) as BucketName; // The cast is safe because every bucket is passed to `track`.
  }

  /** Returns the usage that must be saved, or undefined if there is none. It remains due until `written` is called. */
  due(nowMs: number): DueUsage | undefined {
    for (const row of this.#touched) if (!this.#isDue(row, nowMs)) this.#touched.delete(row);
    if (this.#touched.size + this.#forgotten.length === 0) return undefined;
    const rows = [...this.#touched];
    // Copy the list, because a bucket that is evicted during the write must still be deleted by a later write.
    const forgotten = [...this.#forgotten];
    const records = rows.map((row) => this.#ahead(row, nowMs));
    return { forgotten, records, rows, version: ++this.#version };
  }

  /** Returns the exact usage, without the save-ahead margin, and the records to delete. Used on graceful shutdown. */
  exact(nowMs: number): DueUsage {
    const forgotten = [...this.#forgotten];
    const records: UsageRecord[] = [];
    const rows: BucketIndex[] = [];
    for (const [row, { name, saved }] of this.#tracked) {
      const usage = this.#usageOf(row, nowMs);
      if (hasContent(usage) || (usage.setBack !== undefined && !this.isInDoubt(row, nowMs))) {
        records.push({ ...name, ...usage });
        rows.push(row);
      } else if (saved !== undefined && !this.isInDoubt(row, nowMs)) forgotten.push(name);
    }
    return { forgotten, records, rows, version: ++this.#version };
  }

  /** The exact usage of fast-refilling buckets, which are not persisted. */
  exactOfFast(nowMs: number): UsageRecord[] {
    const fast = [...this.#names].filter(
      ([row]) => !this.#tracked.has(row) && !isRemembered(shapeOf(this.#buckets, row)),
    );
    return fast
      .map(([row, name]) => ({ ...name, ...this.#usageOf(row, nowMs) }))
      .filter(({ used }) => used > 0);
  }

  /** Call this when an asynchronous write starts. From then on, the write may lower the stored usage at any time. */
  writing({ records, rows }: DueUsage): void {
    rows.forEach((row, at) => {
      const [tracked, record] = [this.#tracked.get(row), records[at] as UsageRecord];
      if (tracked !== undefined && record.used <= (tracked.lowestSent ?? record).used)
        tracked.lowestSent = record;
    });
  }

  /** Records that this usage was saved. */
  written({ forgotten, records, rows, version }: DueUsage): void {
    this.#savedVersion = version;
    this.#forgotten = this.#forgotten.slice(forgotten.length);
    rows.forEach((row, at) => {
      const tracked = this.#tracked.get(row);
      if (tracked === undefined) return;
      // The bucket may have been charged or refunded since, so `due` checks it again.
      this.#touched.add(row);
      tracked.lowestSent = undefined;
      tracked.saved = records[at];
      if ((tracked.rewriteAt ?? version) < version) tracked.rewriteAt = undefined;
    });
  }

  #isDue(row: BucketIndex, nowMs: number): boolean {
    if (this.hasUnsavedExtras(row) || this.hasUnsavedChunks(row)) return true;
    const { used, idleEnd, needed } = this.#usageOf(row, nowMs);
    // The cast is safe because only tracked buckets are touched.
    const tracked = this.#tracked.get(row) as TrackedBucket;
    const { saved, rewriteAt } = tracked;
    if (
      saved !== undefined &&
      (rewriteAt !== undefined || saved.idleEnd?.atMs !== idleEnd?.atMs || isMoved(this.#buckets, row, saved))
    )
      return true;
    // Only the first need is saved, so that denied calls cause no further writes.
    if (saved !== undefined && saved.needed === undefined && needed !== undefined) return true;
    return !this.#isCovered(row, tracked, used, nowMs);
  }

  /**
   * True if no write is needed to cover `used`. Every value that may be in storage must be at least `used`, and the
   * saved usage must not be too far ahead.
   */
  #isCovered(row: BucketIndex, { saved, lowestSent }: TrackedBucket, used: number, nowMs: number): boolean {
    if (saved === undefined || isStale(this.#buckets, row, saved, nowMs)) return used <= 0;
    if (lowestSent !== undefined && used > usedSince(this.#buckets, row, lowestSent, nowMs)) return false;
    const savedNow = usedSince(this.#buckets, row, saved, nowMs);
    return used <= savedNow && savedNow - used <= this.#mostAhead(row);
  }

  /**
   * Returns the maximum save-ahead margin. For a cluster, the margin ensures that a crash loses only a fraction of the
   * units still leased from the hub. The hub needs no margin, because it writes on every lease anyway.
   */
  #mostAhead(row: BucketIndex): number {
    const buckets = this.#buckets;
    if (buckets.accounts.get(row) !== undefined) return 0;
    const step = saveStepOf(
      buckets.drawn.has(row) ? Math.max(0, buckets.levelOf(row)) : buckets.limitOf(row),
    );
    // Only budgets need the tighter bound, because a rate recovers from a crash by refilling.
    return buckets.isBudget(row) ? Math.min(step, this.#recent.unitsOf(row)) : step;
  }

  /**
   * Returns a record of the usage plus half a save-ahead step. With this margin, neither the next charge nor the next
   * refund needs a write.
   */
  #ahead(row: BucketIndex, nowMs: number): UsageRecord {
    // The cast is safe because only tracked buckets are touched.
    const tracked = this.#tracked.get(row) as TrackedBucket;
    const usage = this.#usageOf(row, nowMs);
    const capacity = this.#buckets.limitOf(row);
    const most = Math.max(usage.used, Math.max(capacity, usage.mostAllowed) + (usage.extras?.units ?? 0));
    const ahead = Math.ceil(this.#mostAhead(row) / 2);
    return { ...tracked.name, ...usage, used: Math.min(usage.used + ahead, most) };
  }

  #usageOf(row: BucketIndex, nowMs: number): SavedUsage {
    this.#buckets.refill(row, nowMs);
    return usageOf(this.#buckets, row, nowMs);
  }
}
