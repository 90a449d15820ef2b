// Keeps the buckets of machine-wide rules (`LimitRule.isMachineWide`) in step with the storage that the processes of one
// machine share.
//
// The processes take turns under a lock. A step begins with `begin`, loads only the buckets that it uses, and ends with
// `due`. Exact usage is saved, because a margin that one process saved ahead would be unavailable to the others.
//
// Invariant: a bucket is written only if it was loaded at the storage's current version, so no write overwrites the
// usage of another process.
//
// Each process has its own queue, so a newer call from a busy process can overtake an older call from another one.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { SavedUsage } from '../bucket/saved-usage.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { BucketName } from './key-name.ts';
import type { KeyTable } from './key-table.ts';
import {
  type MachineBucket,
  MachineBudget,
  MachineRate,
  type MachineReader,
  type MachineRecord,
  MachineSlots,
  type MachineTables,
} from './machine-buckets.ts';
import type { UsageTracker } from './usage-tracker.ts';

/** How many buckets one step may load for background work. This takes a few milliseconds. */
const SPARE_BUCKETS = 200;

type Step = { readonly reader: MachineReader; readonly nowMs: number; spare: number };

/** The `UsageTracker` of a process with a state folder. */
export class MachineUsage implements UsageTracker {
  readonly #tables: MachineTables;
  /** Removed rules stay, because their open calls must still be refunded. */
  readonly #ruleIds = new Set<string>();
  readonly #tracked = new Map<BucketIndex, MachineBucket>();
  /** The buckets that may differ from the storage. */
  readonly #touched = new Set<MachineBucket>();
  /** An iterator positioned where the last `sweep` stopped. */
  #swept = this.#tracked.values();
  /** Increases whenever another process may have changed the storage. */
  #version = 0;
  /** Set while this process has the lock. */
  #step: Step | undefined;

  constructor(tables: MachineTables) {
    this.#tables = tables;
  }

  /** Call after `keys` has applied these rules. */
  apply(rules: readonly LimitRule[], keys: Pick<KeyTable, 'bucketsOf'>): void {
    for (const { id, isMachineWide } of rules) {
      if (!isMachineWide || this.#ruleIds.has(id)) continue;
      this.#ruleIds.add(id);
      for (const [row, name] of keys.bucketsOf(id)) this.track(row, name, undefined);
    }
  }

  track(row: BucketIndex, name: BucketName, saved: SavedUsage | undefined): void {
    if (this.#ruleIds.has(name.ruleId)) this.#tracked.set(row, this.#create(row, name, saved));
  }

  /** Nothing needs saving, because each process applies its own limit to the usage that it loads. */
  reshaped(): void {}

  forget(row: BucketIndex): void {
    // The record stays, because another process may use the bucket.
    this.#tracked.delete(row);
  }

  touch(rows: ArrayLike<BucketIndex>): void {
    for (let at = 0; at < rows.length; at++) {
      const bucket = this.#tracked.get(rows[at] as BucketIndex);
      if (bucket === undefined) continue;
      bucket.touch();
      this.#touched.add(bucket);
    }
  }

  /** Records that the call with this reservation and these buckets is forwarded to an outer sidecar. Call it during a step. */
  markForwarded(reservation: number, rows: Int32Array): void {
    for (const [at, row] of rows.entries()) {
      const bucket = this.#tracked.get(row);
      if (!(bucket instanceof MachineBudget)) continue;
      bucket.markForwarded(reservation, at);
      this.#touched.add(bucket);
    }
  }

  rewrite(row: BucketIndex): void {
    this.touch([row]);
  }

  isResumed(row: BucketIndex): boolean {
    return this.#tracked.get(row)?.isResumed === true;
  }

  hasUnsavedExtras(row: BucketIndex): boolean {
    return this.#tracked.get(row)?.hasUnsavedExtras === true;
  }

  /** True while evicting the bucket would lose a change, or leave open calls in the storage. */
  isPinned(row: BucketIndex): boolean {
    const bucket = this.#tracked.get(row);
    return bucket !== undefined && (bucket.isPinned || this.#touched.has(bucket));
  }

  /** True if other processes cannot see the latest charge under an enforced rule. `rules` has the rule of each row. */
  isUnsaved(rows: Int32Array, rules: readonly LimitRule[]): boolean {
    return this.#touched.size > 0 && this.#isAnyEnforced(rows, rules, (bucket) => this.#touched.has(bucket));
  }

  /** Like `isUnsaved`, if the current step has not loaded the usage under an enforced rule, or there is no step. */
  isUnknown(rows: Int32Array, rules: readonly LimitRule[]): boolean {
    return this.#isAnyEnforced(
      rows,
      rules,
      ({ version }) => this.#step === undefined || version !== this.#version,
    );
  }

  /** Begins a step. `isChanged` is true if another process may have written or exited since the last one. */
  begin(reader: MachineReader, isChanged: boolean, nowMs: number): void {
    if (isChanged) this.#version += 1;
    this.#step = { reader, nowMs, spare: SPARE_BUCKETS };
  }

  refresh(rows: ArrayLike<BucketIndex>): void {
    for (let at = 0; at < rows.length; at++) {
      const bucket = this.#tracked.get(rows[at] as BucketIndex);
      if (bucket !== undefined) this.#load(bucket);
    }
  }

  tryRefresh(row: BucketIndex): boolean {
    const bucket = this.#tracked.get(row);
    if (bucket === undefined) return true;
    if (this.#step === undefined) return false;
    return bucket.version === this.#version || (this.#step.spare-- > 0 && this.#load(bucket));
  }

  /** Refreshes the next few buckets, so that views also follow the keys that only other processes use. */
  sweep(): void {
    for (let left = Math.min(SPARE_BUCKETS, this.#tracked.size); left > 0; left--) {
      let bucket = this.#swept.next().value;
      if (bucket === undefined) this.#swept = this.#tracked.values();
      bucket ??= this.#swept.next().value;
      if (bucket !== undefined) this.#load(bucket);
    }
  }

  /** Ends a step. Returns the records to save atomically. They remain due until `written` is called. */
  due(nowMs: number): MachineRecord[] {
    const records: MachineRecord[] = [];
    for (const bucket of this.#touched) {
      const isCurrent = bucket.version === this.#version;
      const record = bucket.due(nowMs);
      if (record === undefined) this.#touched.delete(bucket);
      else if (isCurrent) records.push(record);
      else if (this.#load(bucket)) records.push(...[bucket.due(nowMs) ?? []].flat());
    }
    this.#step = undefined;
    return records;
  }

  /** Call once the result of `due` is saved, before any other method. */
  written(records: readonly MachineRecord[]): void {
    for (const record of records) {
      const bucket = this.#tracked.get(record.row) as MachineBucket; // Nothing was evicted since `due`.
      bucket.written(record);
      this.#touched.delete(bucket);
    }
  }

  #isAnyEnforced(
    rows: Int32Array,
    rules: readonly LimitRule[],
    holds: (bucket: MachineBucket) => boolean,
  ): boolean {
    return rows.some((row, at) => {
      const bucket = this.#tracked.get(row);
      return bucket !== undefined && rules[at]?.shadow !== true && holds(bucket);
    });
  }

  #create(row: BucketIndex, name: BucketName, saved: SavedUsage | undefined): MachineBucket {
    const tables = this.#tables;
    if (tables.buckets.isBudget(row)) return new MachineBudget(tables, row, name, saved);
    return tables.buckets.isGauge(row)
      ? new MachineSlots(tables, row, name)
      : new MachineRate(tables, row, name);
  }

  /** Returns whether the bucket is up to date. */
  #load(bucket: MachineBucket): boolean {
    const step = this.#step;
    if (step === undefined) return false;
    if (bucket.version === this.#version) return true;
    if (!bucket.load(step.reader, step.nowMs)) return false;
    bucket.version = this.#version;
    // Loading may correct the bucket, for example after the clock was set back.
    this.#touched.add(bucket);
    return true;
  }
}
