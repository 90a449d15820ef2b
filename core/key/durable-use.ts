// Tracks the usage of budgets and slow-refilling buckets, which must persist across restarts because they would
// otherwise start full.
//
// Usage is saved ahead in steps, as in the hi/lo algorithm. Before a call is sent, the saved usage covers its charge
// plus half a step, so most calls need no write. After a crash the saved usage counts as spent. No spending is ever
// lost, and a crash costs at most one step: 1/64 of the limit, and for a budget no more than its usage in the last few
// minutes.

import type { BucketShape, Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { isStale, resumeUsage, usedSince, useElsewhere, useOf } from '../bucket/bucket-usage.ts';
import { extrasOf, restartBudget, wasSetBack } from '../bucket/budget-rows.ts';
import { shapeOf } from '../bucket/lease-rows.ts';
import type { SavedUse } from '../bucket/saved-use.ts';
import { RecentUsage } from './recent-usage.ts';
import type { SavedBooks } from './saved-books.ts';

/**
 * Identifies a bucket of a rule: a key's own bucket, an overflow bucket, or the catch-all bucket that is used when no
 * more overflow buckets can be created.
 */
export type BucketName = {
  readonly ruleId: string;
  readonly kind: 'key' | 'overflow' | 'last-resort';
  /** The key, in the format of key-name.ts. */
  readonly key: readonly string[];
  /** For a client-supplied key, the identity whose key quota it counts against; '' for other keys. */
  readonly payer: string;
};

/** The persisted usage of one bucket. */
export type UseRecord = BucketName &
  SavedUse & {
    /**
     * For a budget shared by several processes: units that this process's open calls may refund; undefined if none is
     * open.
     */
    readonly held?: number | undefined;
    /** For a budget: the breakdown of `used`. Earlier versions did not save it. */
    readonly books?: SavedBooks | undefined;
  };

/** The saved state of a budget that several processes share. */
export type SharedUse = {
  /** The usage of all processes together; undefined if none is saved. */
  readonly saved: SavedUse | undefined;
  /** Units that the open calls of other processes may refund; undefined if none is open. */
  readonly held: number | undefined;
  /** True if the record of this process's open calls still exists. A reset deletes it. */
  readonly hasOwn: boolean;
};

/** The dependencies for saving budgets that several processes share. */
export type Sharing = {
  /** Units that this process's open calls may refund; undefined if none is open. */
  heldOf(slot: Slot): number | undefined;
};

/** A bucket is persisted if it takes longer than this to refill completely. */
export const SLOW_MS = 60_000;

/** The save-ahead step is at most the bucket's capacity divided by this number. */
const CHUNKS = 64;

/**
 * The changes that must be written atomically before a charged call is sent. Delete `forgotten` first, then write
 * `records`.
 */
export type DueUse = {
  readonly forgotten: readonly BucketName[];
  readonly records: readonly UseRecord[];
  /** The bucket of each record, in the same order. */
  readonly slots: readonly Slot[];
  /** The write covers every charge made while `DurableUse.version` was lower. */
  readonly version: number;
};

type TrackedBucket = {
  readonly name: BucketName;
  /** True if the bucket began with saved usage. */
  isResumed: boolean;
  /** The saved usage, if any. */
  saved: SavedUse | undefined;
  /** The saved amount that this process's open calls may refund. */
  held: number | undefined;
  /** The version at the last `rewrite`, until a later write has succeeded. */
  rewriteAt?: number | undefined;
  /** The lowest usage sent in any write since the last confirmed one. Any of those writes may have replaced `saved`. */
  lowestSent?: SavedUse | undefined;
};

/** Reads a budget's current saved state. Returns undefined if the read fails. */
export type FindUse = (name: BucketName) => SharedUse | undefined;

/**
 * True if the usage of such buckets must persist across restarts. Active sessions are not saved, so none is active
 * after a restart.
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

/** The maximum by which saved usage exceeds actual usage, and therefore the most that a crash can cost. */
export function chunkOf(capacity: number): number {
  return Math.ceil(capacity / CHUNKS);
}

/**
 * Tracks each bucket's saved usage to determine which writes are due. If processes share the storage, only budgets are
 * saved, with their exact usage: units saved ahead by one process would be unavailable to the others.
 */
export class DurableUse {
  readonly #buckets: BucketTable;
  readonly #sharing: Sharing | undefined;
  readonly #names = new Map<Slot, BucketName>();
  readonly #tracked = new Map<Slot, TrackedBucket>();
  readonly #touched = new Set<Slot>();
  /** New budgets whose saved usage has not been read yet. Other processes may have spent from them. */
  readonly #unknown = new Set<Slot>();
  /** Set while this process has the lock on the shared storage. */
  #locked: { readonly find: FindUse; readonly nowMs: number } | undefined;
  #forgotten: BucketName[] = [];
  readonly #recent = new RecentUsage();
  #version = 0;
  #savedVersion = 0;

  constructor(buckets: BucketTable, sharing?: Sharing) {
    this.#buckets = buckets;
    this.#sharing = sharing;
  }

  /** Tracks a new bucket, which may have been used before. `saved` is its saved usage. */
  track(slot: Slot, name: BucketName, saved: SavedUse | undefined): void {
    this.#names.set(slot, name);
    const isShared = this.#sharing !== undefined;
    if (isShared ? !this.#buckets.isBudget(slot) : !isDurable(shapeOf(this.#buckets, slot))) return;
    this.#tracked.set(slot, { name, isResumed: saved !== undefined, saved, held: undefined });
    if (saved === undefined || this.#isMoved(slot, saved)) this.#touched.add(slot);
    if (!isShared) return;
    this.#unknown.add(slot);
    if (this.#locked !== undefined) this.#adopt(slot, this.#locked.find, this.#locked.nowMs);
  }

  /**
   * Call when the bucket's limit has changed. The bucket may now need persisting, and its saved usage may no longer
   * cover its actual usage. A bucket that no longer needs persisting stays tracked until it is full.
   */
  reshaped(slot: Slot): void {
    const name = this.#names.get(slot);
    if (name === undefined) return;
    if (!this.#tracked.has(slot)) this.track(slot, name, undefined);
    this.touch([slot]);
  }

  /** True while this budget has a refund that is not yet visible to other processes. */
  isPinned(slot: Slot): boolean {
    return this.#sharing !== undefined && this.#touched.has(slot);
  }

  /**
   * Call when the bucket is evicted. It was full, so its record can be deleted. A shared record stays, because another
   * process may use the budget before the deletion is written.
   */
  forget(slot: Slot): void {
    this.#names.delete(slot);
    const tracked = this.#tracked.get(slot);
    if (tracked === undefined) return;
    this.#tracked.delete(slot);
    this.#touched.delete(slot);
    this.#unknown.delete(slot);
    this.#recent.forget(slot);
    if (tracked.saved !== undefined && this.#sharing === undefined) this.#forgotten.push(tracked.name);
  }

  /** Marks these buckets as charged or refunded. */
  touch(slots: ArrayLike<Slot>): void {
    if (this.#tracked.size === 0) return;
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i] as Slot;
      if (this.#tracked.has(slot)) this.#touched.add(slot);
    }
  }

  /**
   * Forces a rewrite of this bucket's record after its accounting has changed, even if the record still covers the
   * usage.
   */
  rewrite(slot: Slot): void {
    const tracked = this.#tracked.get(slot);
    if (tracked === undefined) return;
    tracked.rewriteAt = this.#version;
    this.#touched.add(slot);
  }

  /** Counts units of a budget that calls have used. A refund is negative. */
  countUse(slot: Slot, units: number): void {
    if (this.#sharing === undefined && units !== 0) this.#recent.add(slot, units);
  }

  /** Reduces the save-ahead margin of budgets whose usage has slowed. Call it every few seconds. */
  sweep(nowMs: number): void {
    this.touch(this.#recent.advance(nowMs));
  }

  /**
   * Loads saved usage through `find`: for all budgets if `isAll`, otherwise for new ones. Budgets created before the
   * next `due` are loaded too. True if a budget has changed.
   */
  adopt(find: FindUse, isAll: boolean, nowMs: number): boolean {
    let isChanged = false;
    for (const slot of isAll ? this.#tracked.keys() : this.#unknown)
      isChanged = this.#adopt(slot, find, nowMs) || isChanged;
    this.#locked = { find, nowMs };
    return isChanged;
  }

  /** A counter that each `due` increments. See `isUnsaved`. */
  get version(): number {
    return this.#version;
  }

  /**
   * True if any of these buckets had unsaved usage at the last `due`. If `version` is given, only charges made before
   * that version count, because a busy bucket may be charged again during every write.
   */
  isUnsaved(slots: Iterable<Slot>, version = Number.POSITIVE_INFINITY): boolean {
    if (version < this.#savedVersion) return false;
    for (const slot of slots) if (this.#touched.has(slot)) return true;
    return false;
  }

  /** True if a budget among these buckets has unsaved usage. */
  isBudgetUnsaved(slots: Int32Array): boolean {
    return slots.some((slot) => this.#touched.has(slot) && this.#buckets.isBudget(slot));
  }

  /** The bucket's currently saved usage. */
  savedOf(slot: Slot): SavedUse | undefined {
    return this.#tracked.get(slot)?.saved;
  }

  /** True if the bucket began with usage that was saved earlier, or by another process. */
  isResumed(slot: Slot): boolean {
    return this.#tracked.get(slot)?.isResumed === true;
  }

  /** Whether all changes to this bucket by other processes have been loaded. */
  isUpToDate(slot: Slot): boolean {
    return (
      this.#sharing === undefined ||
      this.#locked !== undefined ||
      this.#tracked.get(slot)?.saved === undefined
    );
  }

  /** True if this budget's top-ups differ from the saved ones. */
  hasUnsavedExtras(slot: Slot): boolean {
    const extras = extrasOf(this.#buckets, slot);
    return extras !== undefined && extras !== this.#tracked.get(slot)?.saved?.extras;
  }

  /** True if this budget's chunk, or its accounts of chunks, differ from the saved ones. */
  hasUnsavedChunks(slot: Slot): boolean {
    const saved = this.#tracked.get(slot)?.saved;
    return (
      saved?.chunk !== this.#buckets.chunks.get(slot) || saved?.accounts !== this.#buckets.accounts.get(slot)
    );
  }

  /** Returns the name of an existing bucket. */
  nameOf(slot: Slot): BucketName {
    return this.#names.get(slot) as BucketName; // The cast is safe because every bucket is passed to `track`.
  }

  /** Returns the usage that must be saved, or undefined if there is none. It remains due until `written` is called. */
  due(nowMs: number): DueUse | undefined {
    this.#locked = undefined;
    for (const slot of this.#touched) if (!this.#isDue(slot, nowMs)) this.#touched.delete(slot);
    if (this.#touched.size + this.#forgotten.length === 0) return undefined;
    const slots = [...this.#touched].filter((slot) => !this.#unknown.has(slot));
    // A copy, because buckets that are evicted during the write must stay due.
    const forgotten = [...this.#forgotten];
    const records = slots.map((slot) => this.#ahead(slot, nowMs));
    return { forgotten, records, slots, version: ++this.#version };
  }

  /** Returns the exact usage, without the save-ahead margin, and the records to delete. Used on graceful shutdown. */
  exact(nowMs: number): DueUse {
    const forgotten = [...this.#forgotten];
    const records: UseRecord[] = [];
    const slots: Slot[] = [];
    for (const [slot, { name, saved }] of this.#tracked) {
      const use = this.#use(slot, nowMs);
      if (use.used > 0 || (use.extras ?? use.setBack ?? use.chunk ?? use.accounts) !== undefined) {
        records.push({ ...name, ...use });
        slots.push(slot);
      } else if (saved !== undefined) forgotten.push(name);
    }
    return { forgotten, records, slots, version: ++this.#version };
  }

  /** The exact usage of fast-refilling buckets, which are not persisted. */
  exactOfFast(nowMs: number): UseRecord[] {
    const fast = [...this.#names].filter(
      ([slot]) => !this.#tracked.has(slot) && !isRemembered(shapeOf(this.#buckets, slot)),
    );
    return fast
      .map(([slot, name]) => ({ ...name, ...this.#use(slot, nowMs) }))
      .filter(({ used }) => used > 0);
  }

  /** Call this when an asynchronous write starts. From then on, the write may lower the stored usage at any time. */
  writing({ records, slots }: DueUse): void {
    slots.forEach((slot, at) => {
      const [tracked, record] = [this.#tracked.get(slot), records[at] as UseRecord];
      if (tracked !== undefined && record.used <= (tracked.lowestSent ?? record).used)
        tracked.lowestSent = record;
    });
  }

  /** Records that this usage was saved. */
  written({ forgotten, records, slots, version }: DueUse): void {
    this.#savedVersion = version;
    this.#forgotten = this.#forgotten.slice(forgotten.length);
    slots.forEach((slot, at) => {
      const tracked = this.#tracked.get(slot);
      if (tracked === undefined) return;
      // The bucket may have been charged or refunded since, so `due` checks it again.
      this.#touched.add(slot);
      tracked.lowestSent = undefined;
      tracked.saved = records[at];
      tracked.held = records[at]?.held;
      if ((tracked.rewriteAt ?? version) < version) tracked.rewriteAt = undefined;
    });
  }

  #adopt(slot: Slot, find: FindUse, nowMs: number): boolean {
    // The cast is safe because only tracked buckets are adopted.
    const tracked = this.#tracked.get(slot) as TrackedBucket;
    const found = find(tracked.name);
    if (found === undefined) return false;
    const { saved, held, hasOwn } = found;
    const isNew = this.#unknown.delete(slot);
    if (isNew && saved !== undefined) tracked.isResumed = true;
    const isReset = tracked.held !== undefined && !hasOwn;
    if (isReset) {
      restartBudget(this.#buckets, slot, nowMs);
      tracked.saved = undefined;
      tracked.held = undefined;
    }
    // A call that was charged before the saved usage was loaded may still be refunded.
    if (saved !== undefined && (isReset || (isNew && !this.#buckets.isOpen(slot)))) {
      resumeUsage(this.#buckets, slot, saved, nowMs);
      tracked.saved = saved;
    }
    const isOther = useElsewhere(this.#buckets, slot, { before: tracked.saved, saved, held }, nowMs);
    tracked.saved = saved;
    if (saved !== undefined && this.#isMoved(slot, saved)) this.#touched.add(slot);
    return isOther || isReset || isNew;
  }

  #isDue(slot: Slot, nowMs: number): boolean {
    if (this.hasUnsavedExtras(slot) || this.hasUnsavedChunks(slot)) return true;
    const { used, idleEnd } = this.#use(slot, nowMs);
    // The cast is safe because only tracked buckets are touched.
    const tracked = this.#tracked.get(slot) as TrackedBucket;
    const { saved, held, rewriteAt } = tracked;
    if (
      saved !== undefined &&
      (rewriteAt !== undefined || saved.idleEnd?.atMs !== idleEnd?.atMs || this.#isMoved(slot, saved))
    )
      return true;
    if (this.#sharing === undefined) return !this.#isCovered(slot, tracked, used, nowMs);
    const savedNow = saved === undefined ? 0 : usedSince(this.#buckets, slot, saved, nowMs);
    return used !== savedNow || (this.#sharing.heldOf(slot) === undefined) !== (held === undefined);
  }

  /** True if every value that the storage may contain is at least `used`, and the saved usage is not too far ahead. */
  #isCovered(slot: Slot, { saved, lowestSent }: TrackedBucket, used: number, nowMs: number): boolean {
    if (saved === undefined || isStale(this.#buckets, slot, saved, nowMs)) return used <= 0;
    if (lowestSent !== undefined && used > usedSince(this.#buckets, slot, lowestSent, nowMs)) return false;
    const savedNow = usedSince(this.#buckets, slot, saved, nowMs);
    return used <= savedNow && savedNow - used <= this.#mostAhead(slot);
  }

  /**
   * The maximum save-ahead margin. It limits a cluster's loss in a crash to a fraction of its unused chunk. The hub
   * needs no margin, because it writes on every lease anyway.
   */
  #mostAhead(slot: Slot): number {
    const buckets = this.#buckets;
    if (buckets.accounts.get(slot) !== undefined) return 0;
    const chunk = chunkOf(
      buckets.drawn.has(slot) ? Math.max(0, buckets.levelOf(slot)) : buckets.limitOf(slot),
    );
    // Only budgets need the tighter bound, because a rate recovers from a crash by refilling.
    return buckets.isBudget(slot) ? Math.min(chunk, this.#recent.unitsOf(slot)) : chunk;
  }

  /**
   * True if the clock was set back and the budget's period end differs from the saved one. The new end must be saved
   * even without a call. Otherwise each later process would move it into its own period, and the budget would never
   * reset.
   */
  #isMoved(slot: Slot, saved: SavedUse): boolean {
    return wasSetBack(this.#buckets, slot) && saved.periodEndMs !== this.#buckets.periodEndMs(slot);
  }

  /** The usage plus half a step, so that neither the next charge nor the next refund needs a write. */
  #ahead(slot: Slot, nowMs: number): UseRecord {
    // The cast is safe because only tracked buckets are touched.
    const tracked = this.#tracked.get(slot) as TrackedBucket;
    const use = this.#use(slot, nowMs);
    if (this.#sharing !== undefined) return { ...tracked.name, ...use, held: this.#sharing.heldOf(slot) };
    const capacity = this.#buckets.limitOf(slot);
    const most = Math.max(use.used, Math.max(capacity, use.mostAllowed) + (use.extras?.units ?? 0));
    const ahead = Math.ceil(this.#mostAhead(slot) / 2);
    return { ...tracked.name, ...use, used: Math.min(use.used + ahead, most) };
  }

  #use(slot: Slot, nowMs: number): SavedUse {
    this.#buckets.refill(slot, nowMs);
    return useOf(this.#buckets, slot, nowMs);
  }
}
