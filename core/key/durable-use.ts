// What must outlive the process: the use of budgets and of slow buckets, which would start full again after a crash.
//
// Use is saved ahead, in chunks (hi-lo): before a call goes out, what is saved covers what it was charged, and half a
// chunk more, so that most calls need no write. After a crash the saved use counts as used. So nothing that was spent is
// ever forgotten, and a crash costs at most one chunk.

import type { BucketShape, Slot } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import type { SavedUse } from '../bucket/saved-use.ts';

/** Which bucket of a rule: of one key, of the keys that share an overflow bucket, or of all that found no room in those. */
export type BucketName = {
  readonly ruleId: string;
  readonly kind: 'key' | 'overflow' | 'last-resort';
  /** Which one, as key-name.ts writes it. */
  readonly key: readonly string[];
  /** On whose account a made-up key stands; '' for others. */
  readonly payer: string;
};

/** The use of one bucket, as it is saved. */
export type UseRecord = BucketName &
  SavedUse & {
    /** Of a budget that several processes spend: units that open calls of this one may give back; undefined where none is open. */
    readonly held?: number | undefined;
  };

/** What is saved of a budget that several processes spend. */
export type SharedUse = {
  /** By all of them together; undefined where nothing is. */
  readonly saved: SavedUse | undefined;
  /** Units that open calls of the others may give back; undefined where none is open. */
  readonly held: number | undefined;
  /** Is what this process saved of its open calls still there? A reset takes it away. */
  readonly hasOwn: boolean;
};

/** How budgets are kept that several processes spend. */
export type Sharing = {
  /** Units that open calls of this process may give back; undefined where none is open. */
  heldOf(slot: Slot): number | undefined;
};

/** Buckets that take longer than this to fill are saved: quota.md 3.9. */
export const SLOW_MS = 60_000;

/** The share of a bucket that a crash may cost. */
const CHUNKS = 64;

/** What must be written before anything that was charged goes out, in one step: first what is forgotten. */
export type DueUse = {
  readonly forgotten: readonly BucketName[];
  readonly records: readonly UseRecord[];
  /** Whose records these are, in their order. */
  readonly slots: readonly Slot[];
};

type Tracked = {
  readonly name: BucketName;
  /** What is saved; undefined where nothing is. */
  saved: SavedUse | undefined;
  /** What is saved of the open calls of this process. */
  held: number | undefined;
};

/** What is saved of a budget now; undefined where that cannot be read. */
export type FindUse = (name: BucketName) => SharedUse | undefined;

/**
 * Must the use of such buckets outlive the process? Sessions are not spent, and who they were is not saved: after a restart
 * nobody is active.
 */
export function isDurable({ capacity, limit, windowMs, calendar, side }: BucketShape): boolean {
  if (side === 'Sessions') return false;
  return calendar !== undefined || (limit > 0 && capacity * windowMs > SLOW_MS * limit);
}

/** Is its use known to whoever goes on: because it is saved, or because nothing refills such a bucket, and who uses it says so? */
export function isRemembered(shape: BucketShape): boolean {
  return isDurable(shape) || shape.windowMs === 0 || shape.side === 'Sessions';
}

/** The largest amount that a crash may cost such a bucket: what is saved beyond what is used. */
export function chunkOf(capacity: number): number {
  return Math.ceil(capacity / CHUNKS);
}

/**
 * Knows what is saved of which bucket, and so what is due. Where processes share what is saved, that is budgets alone, and as they are:
 * what one saves ahead the others would miss.
 */
export class DurableUse {
  readonly #buckets: BucketTable;
  readonly #sharing: Sharing | undefined;
  readonly #names = new Map<Slot, BucketName>();
  readonly #tracked = new Map<Slot, Tracked>();
  readonly #touched = new Set<Slot>();
  /** Budgets that others may have used before they were made here: what is saved is not known yet. */
  readonly #unknown = new Set<Slot>();
  /** Known while nobody else may change what is saved. */
  #look: { readonly find: FindUse; readonly nowMs: number } | undefined;
  #forgotten: BucketName[] = [];

  constructor(buckets: BucketTable, sharing?: Sharing) {
    this.#buckets = buckets;
    this.#sharing = sharing;
  }

  /** A bucket was made; `saved` is what is saved of it. It may have been used before. */
  track(slot: Slot, name: BucketName, saved: SavedUse | undefined): void {
    this.#names.set(slot, name);
    const isShared = this.#sharing !== undefined;
    if (isShared ? !this.#buckets.isBudget(slot) : !isDurable(this.#buckets.shapeOf(slot))) return;
    this.#tracked.set(slot, { name, saved, held: undefined });
    if (saved === undefined) this.#touched.add(slot);
    if (!isShared) return;
    this.#unknown.add(slot);
    if (this.#look !== undefined) this.#adopt(slot, this.#look.find, this.#look.nowMs);
  }

  /**
   * The bucket has other numbers: it may be slow now, and what is saved may not cover by them what is used. One that is fast now
   * stays tracked until it is full.
   */
  reshaped(slot: Slot): void {
    const name = this.#names.get(slot);
    if (name === undefined) return;
    if (!this.#tracked.has(slot)) this.track(slot, name, undefined);
    this.touch([slot]);
  }

  /** Others do not know yet what came back to this budget. */
  isPinned(slot: Slot): boolean {
    return this.#sharing !== undefined && this.#touched.has(slot);
  }

  /**
   * The bucket is given back: it is full, so nothing of it needs to be known. Others may use it again before that is written, so what is
   * shared stays saved.
   */
  forget(slot: Slot): void {
    this.#names.delete(slot);
    const tracked = this.#tracked.get(slot);
    if (tracked === undefined) return;
    this.#tracked.delete(slot);
    this.#touched.delete(slot);
    this.#unknown.delete(slot);
    if (tracked.saved !== undefined && this.#sharing === undefined) this.#forgotten.push(tracked.name);
  }

  /** These buckets were charged, or got something back. */
  touch(slots: ArrayLike<Slot>): void {
    if (this.#tracked.size === 0) return;
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i] as Slot;
      if (this.#tracked.has(slot)) this.#touched.add(slot);
    }
  }

  /**
   * Brings budgets to what `find` says is saved of them: all, or only those of which that is not known yet; and until `due` each that
   * is made. True if that changes one.
   */
  adopt(find: FindUse, isAll: boolean, nowMs: number): boolean {
    let isChanged = false;
    for (const slot of isAll ? this.#tracked.keys() : this.#unknown)
      isChanged = this.#adopt(slot, find, nowMs) || isChanged;
    this.#look = { find, nowMs };
    return isChanged;
  }

  /** Is something of one of these buckets spent that is not saved? As of the last `due`. */
  isUnsaved(slots: Iterable<Slot>): boolean {
    for (const slot of slots) if (this.#touched.has(slot)) return true;
    return false;
  }

  /** Is something of one of these budgets spent that is not saved? */
  isBudgetUnsaved(slots: Int32Array): boolean {
    return slots.some((slot) => this.#touched.has(slot) && this.#buckets.isBudget(slot));
  }

  /** Is it known what other processes have done with this bucket until now? */
  isUpToDate(slot: Slot): boolean {
    return (
      this.#sharing === undefined || this.#look !== undefined || this.#tracked.get(slot)?.saved === undefined
    );
  }

  /** Has this budget other extras than are saved? */
  hasUnsavedExtras(slot: Slot): boolean {
    const extras = this.#buckets.extrasOf(slot);
    return extras !== undefined && extras !== this.#tracked.get(slot)?.saved?.extras;
  }

  /** What is due; undefined when that is nothing. It stays due until `written`. */
  due(nowMs: number): DueUse | undefined {
    this.#look = undefined;
    for (const slot of this.#touched) if (!this.#isDue(slot, nowMs)) this.#touched.delete(slot);
    if (this.#touched.size + this.#forgotten.length === 0) return undefined;
    const slots = [...this.#touched].filter((slot) => !this.#unknown.has(slot));
    // A copy: what is forgotten while this is written must stay due.
    const forgotten = [...this.#forgotten];
    return { forgotten, records: slots.map((slot) => this.#ahead(slot, nowMs)), slots };
  }

  /** All use as it is, without a chunk ahead, and what is forgotten: for an end in order. */
  exact(nowMs: number): DueUse {
    const forgotten = [...this.#forgotten];
    const records: UseRecord[] = [];
    const slots: Slot[] = [];
    for (const [slot, { name, saved }] of this.#tracked) {
      const use = this.#use(slot, nowMs);
      if (use.used > 0 || use.extras !== undefined) {
        records.push({ ...name, ...use });
        slots.push(slot);
      } else if (saved !== undefined) forgotten.push(name);
    }
    return { forgotten, records, slots };
  }

  /** The use of all buckets that a crash empties, because they fill soon. */
  exactOfFast(nowMs: number): UseRecord[] {
    const fast = [...this.#names].filter(
      ([slot]) => !this.#tracked.has(slot) && !isRemembered(this.#buckets.shapeOf(slot)),
    );
    return fast
      .map(([slot, name]) => ({ ...name, ...this.#use(slot, nowMs) }))
      .filter(({ used }) => used > 0);
  }

  /** What was due is saved. */
  written({ forgotten, records, slots }: DueUse): void {
    this.#forgotten = this.#forgotten.slice(forgotten.length);
    slots.forEach((slot, at) => {
      const tracked = this.#tracked.get(slot);
      // It may have been charged since, and is looked at again.
      if (tracked === undefined) return;
      tracked.saved = records[at];
      tracked.held = records[at]?.held;
    });
  }

  #adopt(slot: Slot, find: FindUse, nowMs: number): boolean {
    const tracked = this.#tracked.get(slot) as Tracked; // Only tracked slots are adopted.
    const found = find(tracked.name);
    if (found === undefined) return false;
    const { saved, held, hasOwn } = found;
    const isNew = this.#unknown.delete(slot);
    const isReset = tracked.held !== undefined && !hasOwn;
    if (isReset) {
      this.#buckets.restart(slot, nowMs);
      tracked.saved = undefined;
      tracked.held = undefined;
    }
    // A call that was charged before this was known may yet give that back.
    if (saved !== undefined && (isReset || (isNew && !this.#buckets.isOpen(slot)))) {
      this.#buckets.resume(slot, saved, nowMs);
      tracked.saved = saved;
    }
    const isOther = this.#buckets.useElsewhere(slot, { before: tracked.saved, saved, held }, nowMs);
    tracked.saved = saved;
    return isOther || isReset || isNew;
  }

  #isDue(slot: Slot, nowMs: number): boolean {
    if (this.hasUnsavedExtras(slot)) return true;
    const { used, idleEnd } = this.#use(slot, nowMs);
    const { saved, held } = this.#tracked.get(slot) as Tracked; // Only tracked slots are touched.
    if (saved !== undefined && saved.idleEnd?.atMs !== idleEnd?.atMs) return true;
    if (this.#sharing !== undefined) {
      const savedNow = saved === undefined ? 0 : this.#buckets.usedSince(slot, saved, nowMs);
      return used !== savedNow || (this.#sharing.heldOf(slot) === undefined) !== (held === undefined);
    }
    if (saved === undefined || this.#buckets.isStale(slot, saved, nowMs)) return used > 0;
    const savedNow = this.#buckets.usedSince(slot, saved, nowMs);
    return used > savedNow || savedNow - used > chunkOf(this.#buckets.limitOf(slot));
  }

  /** The use with half a chunk ahead: so neither the next charge nor the next refund is due at once. */
  #ahead(slot: Slot, nowMs: number): UseRecord {
    const tracked = this.#tracked.get(slot) as Tracked; // Only tracked slots are touched.
    const use = this.#use(slot, nowMs);
    if (this.#sharing !== undefined) return { ...tracked.name, ...use, held: this.#sharing.heldOf(slot) };
    const capacity = this.#buckets.limitOf(slot);
    const most = Math.max(use.used, Math.max(capacity, use.mostAllowed) + (use.extras?.units ?? 0));
    return { ...tracked.name, ...use, used: Math.min(use.used + Math.ceil(chunkOf(capacity) / 2), most) };
  }

  #use(slot: Slot, nowMs: number): SavedUse {
    this.#buckets.refill(slot, nowMs);
    return this.#buckets.useOf(slot, nowMs);
  }
}
