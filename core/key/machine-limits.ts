// Rates and concurrency limits that hold across the processes of one machine (`LimitRule.isMachineWide`).
//
// The processes take turns under a lock. Each step loads what the others have changed, decides, and saves:
// - A rate is one snapshot, which each process continues. Together they decide as one process would.
// - A concurrency limit is one slot count for each process, so that a dead process's slots can be ignored.
//
// Each process has its own queue, so a newer call from a busy process can overtake an older call from another one.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { shapeOf } from '../bucket/lease-rows.ts';
import {
  isFromFuture,
  msUntilFull,
  type RateSnapshot,
  restoreRate,
  snapshotRate,
} from '../bucket/rate-snapshot.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { BucketName } from './key-name.ts';

/** The saved state of one rate. */
export type SavedRate = {
  /** The saved state, or undefined if there is none. */
  readonly snapshot: RateSnapshot | undefined;
  /** At least the mark of every snapshot that this bucket ever had, including deleted ones. */
  readonly lastMark: number;
};

/** Reads the shared storage during a step. Each method returns undefined if the read fails. */
export type MachineReader = {
  rateOf(name: BucketName): SavedRate | undefined;
  /** The slots that other live processes use. */
  slotsOf(name: BucketName): number | undefined;
};

/** A change to save: a rate's snapshot, which is obsolete after `ttlMs`, or the slots that this process uses. */
export type MachineRecord = { readonly name: BucketName; readonly row: BucketIndex } & (
  | { readonly kind: 'rate'; readonly snapshot: RateSnapshot; readonly ttlMs: number }
  | { readonly kind: 'slots'; readonly slots: number }
);

/** See `Engine.reservedOf`. */
type OpenCalls = { reservedOf(row: BucketIndex, sinceMs: number): number };

type MachineBucket = {
  readonly name: BucketName;
  readonly row: BucketIndex;
  /** The snapshot that this process last loaded or saved. */
  snapshot: RateSnapshot | undefined;
  /** True if a call was charged or refunded since the last save. */
  hasUnsavedCalls: boolean;
  savedSlots: number;
  slotsElsewhere: number;
};

/** Keeps the buckets of machine-wide rules in step with the shared storage. `DurableUsage` drives it. */
export class MachineLimits {
  readonly #buckets: BucketTable;
  readonly #calls: OpenCalls;
  /** Removed rules stay, because their open calls must still release their slots. */
  readonly #ruleIds = new Set<string>();
  readonly #tracked = new Map<BucketIndex, MachineBucket>();
  /** Buckets whose saved state is not loaded. Saving them would overwrite the usage of other processes. */
  readonly #unknown = new Set<MachineBucket>();
  readonly #unsaved = new Set<MachineBucket>();
  /** Set while this process has the lock. */
  #locked: { readonly reader: MachineReader; readonly nowMs: number } | undefined;

  constructor(buckets: BucketTable, calls: OpenCalls) {
    this.#buckets = buckets;
    this.#calls = calls;
  }

  /** Shares the buckets of the machine-wide rules from now on, including any among the `existing` ones. */
  apply(rules: readonly LimitRule[], existing: ReadonlyMap<BucketIndex, BucketName>): void {
    const before = this.#ruleIds.size;
    for (const { id, isMachineWide } of rules) if (isMachineWide) this.#ruleIds.add(id);
    if (this.#ruleIds.size > before) for (const [row, name] of existing) this.track(row, name);
  }

  /** Call when a bucket is created. Buckets of other rules are ignored, here and in all other methods. */
  track(row: BucketIndex, name: BucketName): void {
    if (!this.#ruleIds.has(name.ruleId) || this.#tracked.has(row)) return;
    const bucket = {
      name,
      row,
      snapshot: undefined,
      hasUnsavedCalls: false,
      savedSlots: 0,
      slotsElsewhere: 0,
    };
    this.#tracked.set(row, bucket);
    this.#unknown.add(bucket);
    if (this.#locked !== undefined) this.#adopt(bucket, this.#locked.reader, this.#locked.nowMs);
  }

  /** Call when a bucket is evicted. */
  forget(row: BucketIndex): void {
    const bucket = this.#tracked.get(row);
    if (bucket === undefined) return;
    this.#tracked.delete(row);
    this.#unknown.delete(bucket);
    this.#unsaved.delete(bucket);
  }

  /** Call when a policy edit has changed a bucket. */
  reshaped(row: BucketIndex): void {
    const bucket = this.#tracked.get(row);
    if (bucket !== undefined) this.#unsaved.add(bucket);
  }

  /** Marks these buckets as charged or refunded. */
  touch(rows: ArrayLike<BucketIndex>): void {
    for (let i = 0; i < rows.length; i++) {
      const bucket = this.#tracked.get(rows[i] as BucketIndex);
      if (bucket === undefined) continue;
      bucket.hasUnsavedCalls = true;
      this.#unsaved.add(bucket);
    }
  }

  /** True while the storage lists slots of this process. Evicting the bucket would leave them there. */
  isPinned(row: BucketIndex): boolean {
    return (this.#tracked.get(row)?.savedSlots ?? 0) > 0;
  }

  /** True if other processes cannot see the bucket's latest calls. */
  hasUnsavedCalls(row: BucketIndex): boolean {
    return this.#tracked.get(row)?.hasUnsavedCalls === true;
  }

  /** Begins a step, as `DurableUsage.adopt` does. True if a bucket has changed. */
  adopt(reader: MachineReader, isAll: boolean, nowMs: number): boolean {
    let isChanged = false;
    for (const bucket of isAll ? this.#tracked.values() : this.#unknown)
      isChanged = this.#adopt(bucket, reader, nowMs) || isChanged;
    this.#locked = { reader, nowMs };
    return isChanged;
  }

  /** Ends a step. Returns the records that can be saved, or undefined if everything is saved. */
  due(): MachineRecord[] | undefined {
    this.#locked = undefined;
    if (this.#unsaved.size === 0) return undefined;
    return [...this.#unsaved].filter((each) => !this.#unknown.has(each)).map((each) => this.#toRecord(each));
  }

  /** Call once the result of `due` is saved, before any other method. */
  written(records: readonly MachineRecord[]): void {
    for (const record of records) {
      const bucket = this.#tracked.get(record.row) as MachineBucket; // Nothing was evicted since `due`.
      if (record.kind === 'rate') bucket.snapshot = record.snapshot;
      else bucket.savedSlots = record.slots;
      bucket.hasUnsavedCalls = false;
      this.#unsaved.delete(bucket);
    }
  }

  #toRecord({ name, row }: MachineBucket): MachineRecord {
    if (this.#buckets.isGauge(row))
      return { kind: 'slots', name, row, slots: this.#calls.reservedOf(row, Number.NEGATIVE_INFINITY) };
    const snapshot = snapshotRate(this.#buckets, row);
    const ttlMs = msUntilFull(snapshot, shapeOf(this.#buckets, row).windowMs);
    return { kind: 'rate', name, row, snapshot, ttlMs };
  }

  #adopt(bucket: MachineBucket, reader: MachineReader, nowMs: number): boolean {
    const saved = this.#buckets.isGauge(bucket.row)
      ? reader.slotsOf(bucket.name)
      : reader.rateOf(bucket.name);
    if (saved === undefined) {
      this.#unknown.add(bucket);
      return false;
    }
    this.#unknown.delete(bucket);
    return typeof saved === 'number'
      ? this.#adoptSlots(bucket, saved)
      : this.#adoptRate(bucket, saved, nowMs);
  }

  #adoptSlots(bucket: MachineBucket, slots: number): boolean {
    const added = slots - bucket.slotsElsewhere;
    this.#buckets.chargeMore(bucket.row, added);
    bucket.slotsElsewhere = slots;
    return added !== 0;
  }

  #adoptRate(bucket: MachineBucket, { snapshot, lastMark }: SavedRate, nowMs: number): boolean {
    const buckets = this.#buckets;
    buckets.skipMarks(lastMark);
    // A call in another process may have outlived a deleted snapshot. Its mark must not match any later charge.
    if (snapshot === undefined) buckets.recordReserved(bucket.row);
    if (snapshot === undefined || snapshot.mark === bucket.snapshot?.mark) return false;
    const unsaved = bucket.hasUnsavedCalls ? this.#rollBack(bucket, nowMs) : 0;
    restoreRate(buckets, bucket.row, snapshot, nowMs);
    buckets.chargeMore(bucket.row, unsaved);
    bucket.snapshot = snapshot;
    // Save the corrected time even if no call is allowed, or else every later process would start the wait again.
    if (isFromFuture(snapshot, buckets.wallMs(nowMs))) this.#unsaved.add(bucket);
    return true;
  }

  /** Goes back to the last snapshot, if any. Returns the units that were charged since, in steps that failed to save. */
  #rollBack({ row, snapshot }: MachineBucket, nowMs: number): number {
    const buckets = this.#buckets;
    buckets.refill(row, nowMs);
    const level = buckets.levelOf(row);
    if (snapshot === undefined) return buckets.capacityOf(row) - level;
    restoreRate(buckets, row, snapshot, nowMs);
    return Math.max(0, buckets.levelOf(row) - level);
  }
}
