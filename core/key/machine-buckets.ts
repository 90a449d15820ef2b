// The three kinds of bucket that the processes of one machine share. machine-usage.ts drives them.
//
// - A budget is one record of its exact usage. Each process charges itself for the changes that others have made.
// - A rate is one snapshot, which each process continues. Together they decide as one process would.
// - A concurrency limit is one slot count for each process, so that a dead process's slots can be ignored.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { chargeExternalUsage, isMoved, resumeUsage, usageOf, usedSince } from '../bucket/bucket-usage.ts';
import { extrasOf, restartBudget } from '../bucket/budget-rows.ts';
import { shapeOf } from '../bucket/lease-rows.ts';
import {
  isFromFuture,
  msUntilFull,
  type RateSnapshot,
  restoreRate,
  snapshotRate,
} from '../bucket/rate-snapshot.ts';
import { fitUsage, type SavedUsage } from '../bucket/saved-usage.ts';
import type { BucketName } from './key-name.ts';

/** The stored state of a budget. */
export type StoredBudget = {
  /** The usage of all processes together; undefined if none is saved. */
  readonly saved: SavedUsage | undefined;
  /** If none is saved, the usage of the same key from when its agent was listed, or was not. */
  readonly earlier: SavedUsage | undefined;
  /** What the key had used in a period before the budget was created or edited. */
  readonly past: Pick<SavedUsage, 'used' | 'periodEndMs'> | undefined;
  /** Units that the open calls of other processes may refund; undefined if none is open. */
  readonly held: number | undefined;
  /** The margins of those calls. See core/bucket/margins.ts. */
  readonly margin: number;
  /** The part of `saved` that inner sidecars have reserved for calls which they forward to this process. */
  readonly incoming: number;
  /** True if the record of this process's open calls still exists. */
  readonly hasOwn: boolean;
};

/** The stored state of a rate. */
export type StoredRate = {
  readonly snapshot: RateSnapshot | undefined;
  /** The usage that was saved later than the snapshot: under another window, or by a version without snapshots. */
  readonly earlier: readonly SavedUsage[];
  /** At least the mark of every snapshot that this bucket ever had, including deleted ones. */
  readonly lastMark: number;
};

/** Reads the shared storage during a step. Each method returns undefined if the read fails. */
export type MachineReader = {
  budgetOf(name: BucketName): StoredBudget | undefined;
  rateOf(name: BucketName): StoredRate | undefined;
  /** The slots that other live processes use. */
  slotsOf(name: BucketName): number | undefined;
};

/** The open calls of this process under one bucket. */
export type OpenUsage = {
  /** What they may refund; undefined if none is open. */
  readonly held: number | undefined;
  readonly margin: number;
  /** True if some are forwarded to an outer sidecar. `held` is then what those calls have reserved. */
  readonly isForwarded: boolean;
};

/** A change to save. `isRefund` means that losing it would only deny too much. A snapshot is obsolete after `ttlMs`. */
export type MachineRecord = { readonly name: BucketName; readonly row: BucketIndex } & (
  | ({ readonly kind: 'budget'; readonly usage: SavedUsage; readonly isRefund: boolean } & OpenUsage)
  | { readonly kind: 'rate'; readonly snapshot: RateSnapshot; readonly ttlMs: number }
  | { readonly kind: 'slots'; readonly slots: number }
);

/** A decider's buckets and open calls. See `Engine` for the two methods. */
export type MachineTables = {
  readonly buckets: BucketTable;
  readonly calls: {
    refundableOf(row: BucketIndex): number | undefined;
    budgetChargeAt(reservation: number, at: number): number;
    reservedOf(row: BucketIndex, sinceMs: number): number;
  };
};

/** One bucket, and what this process last read or wrote of it. */
export abstract class MachineBucket {
  readonly name: BucketName;
  readonly row: BucketIndex;
  /** The version of the storage at the last `load`; undefined if it has never been loaded. */
  version: number | undefined;
  /** True if the bucket began with saved usage. */
  isResumed = false;
  protected readonly tables: MachineTables;

  constructor(tables: MachineTables, row: BucketIndex, name: BucketName) {
    this.tables = tables;
    this.row = row;
    this.name = name;
  }

  /** Call when a call has been charged or refunded. */
  touch(): void {}

  /** True if evicting the bucket would leave a record of open calls in the storage. */
  get isPinned(): boolean {
    return false;
  }

  /** True if the bucket has top-ups that are not saved. */
  get hasUnsavedExtras(): boolean {
    return false;
  }

  /** Applies the changes that other processes have saved. Returns false if they cannot be read. */
  abstract load(reader: MachineReader, nowMs: number): boolean;

  /** Returns the record to save, or undefined if nothing has changed. It is valid only if the bucket is up to date. */
  abstract due(nowMs: number): MachineRecord | undefined;

  /** Call once the result of `due` is saved. */
  abstract written(record: MachineRecord): void;
}

/**
 * The reservations for incoming calls (`StoredBudget.incoming`) stay in the storage, but are kept out of the bucket. This
 * process reserves those calls again, and each of them would otherwise wait for its own end.
 */
export class MachineBudget extends MachineBucket {
  /** The stored usage, without `#incoming`. */
  #saved: SavedUsage | undefined;
  #incoming = 0;
  #held: number | undefined;
  #margin = 0;
  #wasForwarded = false;
  /** The reservations of forwarded calls, each with this bucket's position in its chain. */
  readonly #forwarded = new Map<number, number>();

  /** `saved` is the usage from which the bucket was restored. */
  constructor(tables: MachineTables, row: BucketIndex, name: BucketName, saved: SavedUsage | undefined) {
    super(tables, row, name);
    this.#saved = saved;
    this.isResumed = saved !== undefined;
  }

  override get hasUnsavedExtras(): boolean {
    const extras = extrasOf(this.tables.buckets, this.row);
    return extras !== undefined && extras !== this.#saved?.extras;
  }

  /** See `MachineUsage.markForwarded`. */
  markForwarded(reservation: number, at: number): void {
    this.#forwarded.set(reservation, at);
  }

  load(reader: MachineReader, nowMs: number): boolean {
    const stored = reader.budgetOf(this.name);
    if (stored === undefined) return false;
    const [{ buckets }, { row }, { earlier, past, held, margin }] = [this.tables, this, stored];
    const saved = this.#withoutIncoming(stored);
    const isFirst = this.version === undefined;
    // The open calls were charged to a record that no longer exists, so they must get no refund.
    const isLost = this.#held !== undefined && !stored.hasOwn;
    if (isLost) {
      restartBudget(buckets, row, nowMs);
      [this.#saved, this.#held] = [undefined, undefined];
    }
    // A call that was charged before the first load may still be refunded, so its charge must stay.
    const isBlank = isLost || (isFirst && !buckets.isOpen(row) && this.#saved === undefined);
    if (isBlank && saved !== undefined) {
      resumeUsage(buckets, row, saved, nowMs);
      this.#saved = saved;
    }
    chargeExternalUsage(buckets, row, { before: this.#saved, saved, held, margin }, nowMs);
    this.#saved = saved;
    if (isFirst && isBlank && earlier !== undefined) resumeUsage(buckets, row, earlier, nowMs);
    if (past?.periodEndMs === buckets.budgetOf(row).endMs) this.#raiseTo(past.used, nowMs);
    this.isResumed ||= isFirst && (saved ?? earlier ?? past) !== undefined;
    return true;
  }

  due(nowMs: number): MachineRecord | undefined {
    const [{ buckets, calls }, { row, name }, saved] = [this.tables, this, this.#saved];
    const forwarded = this.#sumForwarded();
    const isForwarded = forwarded > 0;
    const [usage, held, margin] = [
      usageOf(buckets, row, nowMs),
      isForwarded ? forwarded : calls.refundableOf(row),
      buckets.margins.ownOf(row),
    ];
    const added = usage.used - (saved === undefined ? 0 : usedSince(buckets, row, saved, nowMs));
    const isSameTerms =
      !this.hasUnsavedExtras &&
      (saved === undefined || (saved.idleEnd?.atMs === usage.idleEnd?.atMs && !isMoved(buckets, row, saved)));
    const isSameOpen = this.#isSameOpen({ held, margin, isForwarded });
    if (added === 0 && isSameTerms && isSameOpen && usage.needed === this.#savedNeed(usage)) return undefined;
    // Reservations end with their period.
    if (saved === undefined || !buckets.budgetOf(row).isRunning(saved, usage.wallMs)) this.#incoming = 0;
    const isRefund = added <= 0 && isSameTerms;
    return {
      kind: 'budget',
      name,
      row,
      usage: plusUsed(usage, this.#incoming),
      held,
      margin,
      isForwarded,
      isRefund,
    };
  }

  written({ usage, held, margin, isForwarded }: MachineRecord & { readonly kind: 'budget' }): void {
    this.#saved = plusUsed(usage, -this.#incoming);
    [this.#held, this.#margin, this.#wasForwarded] = [held, margin, isForwarded];
  }

  /** Returns the stored usage without the incoming reservations, and remembers their sum. */
  #withoutIncoming({ saved, incoming }: StoredBudget): SavedUsage | undefined {
    this.#incoming = Math.max(0, Math.min(incoming, saved?.used ?? 0));
    return saved && plusUsed(saved, -this.#incoming);
  }

  /**
   * A changed need is written without a sync, so a denial costs less than an allowed call. A key without a record in
   * this period has nothing to add its need to.
   */
  #savedNeed({ needed, periodEndMs }: SavedUsage): number | undefined {
    return this.#saved?.periodEndMs === periodEndMs ? this.#saved.needed : needed;
  }

  #isSameOpen({ held, margin, isForwarded }: OpenUsage): boolean {
    if (margin !== this.#margin || isForwarded !== this.#wasForwarded) return false;
    return isForwarded ? held === this.#held : (held === undefined) === (this.#held === undefined);
  }

  /** Returns what the forwarded calls have reserved in this period, and forgets those that have ended. */
  #sumForwarded(): number {
    let sum = 0;
    for (const [reservation, at] of this.#forwarded) {
      const units = this.tables.calls.budgetChargeAt(reservation, at);
      if (units === 0) this.#forwarded.delete(reservation);
      sum += units;
    }
    return sum;
  }

  /** Usage from before the budget existed broke no limit, so it creates no debt, and does not use up a top-up. */
  #raiseTo(past: number, nowMs: number): void {
    const [{ buckets }, { row }] = [this.tables, this];
    const missing = Math.min(past, buckets.limitOf(row)) - usageOf(buckets, row, nowMs).used;
    if (missing > 0) buckets.chargeMore(row, missing);
  }
}

function plusUsed(usage: SavedUsage, units: number): SavedUsage {
  return units === 0 ? usage : { ...usage, used: usage.used + units };
}

export class MachineRate extends MachineBucket {
  #snapshot: RateSnapshot | undefined;
  #state: 'saved' | 'retimed' | 'charged' = 'saved';

  override touch(): void {
    this.#state = 'charged';
  }

  load(reader: MachineReader, nowMs: number): boolean {
    const stored = reader.rateOf(this.name);
    if (stored === undefined) return false;
    const [{ buckets }, { row }, { snapshot, earlier, lastMark }] = [this.tables, this, stored];
    buckets.skipMarks(lastMark);
    // A call in another process may have outlived a deleted snapshot. Its mark must not match any later charge.
    if (snapshot === undefined) buckets.recordReserved(row);
    else if (snapshot.mark !== this.#snapshot?.mark) this.#restore(snapshot, nowMs);
    for (const usage of earlier) this.#raiseTo(usage, nowMs);
    return true;
  }

  due(): MachineRecord | undefined {
    if (this.#state === 'saved') return undefined;
    const [{ buckets }, { row, name }] = [this.tables, this];
    const snapshot = snapshotRate(buckets, row);
    return {
      kind: 'rate',
      name,
      row,
      snapshot,
      ttlMs: msUntilFull(snapshot, shapeOf(buckets, row).windowMs),
    };
  }

  written({ snapshot }: MachineRecord & { readonly kind: 'rate' }): void {
    this.#snapshot = snapshot;
    this.#state = 'saved';
  }

  #restore(snapshot: RateSnapshot, nowMs: number): void {
    const [{ buckets }, { row }] = [this.tables, this];
    const unsaved = this.#state === 'charged' ? this.#rollBack(nowMs) : 0;
    restoreRate(buckets, row, snapshot, nowMs);
    buckets.chargeMore(row, unsaved);
    this.#snapshot = snapshot;
    // Save the corrected time even if no call is allowed, or else every later process would start the wait again.
    if (this.#state === 'saved' && isFromFuture(snapshot, buckets.wallMs(nowMs))) this.#state = 'retimed';
  }

  #raiseTo(usage: SavedUsage, nowMs: number): void {
    const [{ buckets }, { row }] = [this.tables, this];
    const capacity = buckets.capacityOf(row);
    buckets.refill(row, nowMs);
    const level = capacity - usedSince(buckets, row, fitUsage(usage, capacity), nowMs);
    buckets.chargeMore(row, Math.max(0, buckets.levelOf(row) - level));
  }

  /** Returns to the last snapshot, if any. Returns the units that were charged since, in steps that failed to save. */
  #rollBack(nowMs: number): number {
    const [{ buckets }, { row }] = [this.tables, this];
    buckets.refill(row, nowMs);
    const level = buckets.levelOf(row);
    if (this.#snapshot === undefined) return buckets.capacityOf(row) - level;
    restoreRate(buckets, row, this.#snapshot, nowMs);
    return Math.max(0, buckets.levelOf(row) - level);
  }
}

export class MachineSlots extends MachineBucket {
  #saved = 0;
  #elsewhere = 0;

  override get isPinned(): boolean {
    return this.#saved > 0;
  }

  load(reader: MachineReader): boolean {
    const slots = reader.slotsOf(this.name);
    if (slots === undefined) return false;
    this.tables.buckets.chargeMore(this.row, slots - this.#elsewhere);
    this.#elsewhere = slots;
    return true;
  }

  due(): MachineRecord | undefined {
    const { row, name } = this;
    const slots = this.tables.calls.reservedOf(row, Number.NEGATIVE_INFINITY);
    return slots === this.#saved ? undefined : { kind: 'slots', name, row, slots };
  }

  written({ slots }: MachineRecord & { readonly kind: 'slots' }): void {
    this.#saved = slots;
  }
}
