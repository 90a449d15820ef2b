// Tracks each budget's usage in the last few minutes. This usage bounds the save-ahead margin, and therefore the cost
// of a crash. Invariant: usage older than two windows is never counted, provided that `advance` is called regularly.

import type { BucketIndex } from '../bucket/bucket-shape.ts';

/** Chosen so that two windows plus the sweep interval are under five minutes. */
const WINDOW_MS = 140_000;

export class RecentUsage {
  #current = new Map<BucketIndex, number>();
  #previous = new Map<BucketIndex, number>();
  #windowEndMs: number | undefined;

  /** Counts units that calls have used. A refund is negative. */
  add(row: BucketIndex, units: number): void {
    this.#current.set(row, (this.#current.get(row) ?? 0) + units);
  }

  unitsOf(row: BucketIndex): number {
    return Math.max(0, (this.#current.get(row) ?? 0) + (this.#previous.get(row) ?? 0));
  }

  /** Begins a new window if one is due. Returns the buckets whose count has changed. */
  advance(nowMs: number): readonly BucketIndex[] {
    this.#windowEndMs ??= nowMs + WINDOW_MS;
    if (nowMs < this.#windowEndMs) return [];
    const changed = [...this.#previous.keys()];
    this.#previous = this.#current;
    this.#current = new Map();
    this.#windowEndMs = nowMs + WINDOW_MS;
    return changed;
  }

  forget(row: BucketIndex): void {
    this.#current.delete(row);
    this.#previous.delete(row);
  }
}
