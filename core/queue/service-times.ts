// Learns how long calls run under each concurrency limit and budget.
//
// A bucket is evicted as soon as it is idle, which says nothing about its next calls. Its mean therefore outlives it, so
// that a decision does not depend on when the last sweep ran.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import { BoundedMap } from '../common/bounded-map.ts';
import { hashString } from '../common/hash-string.ts';
import type { BucketName } from '../key/key-name.ts';

/** The default service time until a call has finished. */
const INITIAL_MS = 1_000;

/** Weight of the newest call in the moving average. */
const ALPHA = 0.2;

/** How many means of evicted buckets are kept. */
const MAX_EVICTED = 4_096;

/** Exponentially weighted means of service times. */
export class ServiceTimes {
  readonly #meanMs = new Map<BucketIndex, number>();
  /** The hash of each bucket's name. A collision only makes a first estimate worse. */
  readonly #hashes = new Map<BucketIndex, number>();
  readonly #evictedMeanMs = new BoundedMap<number, number>(MAX_EVICTED);

  /** Call when a bucket is created. */
  track(row: BucketIndex, { ruleId, kind, key }: BucketName): void {
    const hash = hashString([ruleId, kind, ...key].join('\n')) | 0;
    const mean = this.#evictedMeanMs.get(hash);
    this.#hashes.set(row, hash);
    if (mean !== undefined) this.#meanMs.set(row, mean);
  }

  /** Records the duration of a call under this bucket. */
  learn(row: BucketIndex, tookMs: number): void {
    const mean = this.#meanMs.get(row);
    this.#meanMs.set(row, mean === undefined ? tookMs : mean + ALPHA * (tookMs - mean));
  }

  /** The expected duration of the next call, in milliseconds. */
  expectedMs(row: BucketIndex): number {
    return this.#meanMs.get(row) ?? INITIAL_MS;
  }

  /** Call when the bucket is evicted. */
  forget(row: BucketIndex): void {
    const [hash, mean] = [this.#hashes.get(row), this.#meanMs.get(row)];
    if (hash !== undefined && mean !== undefined) this.#evictedMeanMs.setNewest(hash, mean);
    this.#hashes.delete(row);
    this.#meanMs.delete(row);
  }
}
