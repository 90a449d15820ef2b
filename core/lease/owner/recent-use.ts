// The recent use of a bucket: a sum that fades over four times the bucket's fill time.

import type { SharedLimit } from '../protocol/shared-limit.ts';

const MEMORY_FILLS = 4;

/** The time over which use is averaged. */
export function memoryMsOf({ fillMs }: SharedLimit): number {
  return MEMORY_FILLS * fillMs;
}

/** The use of one sidecar, or of all. Times are whole monotonic milliseconds. */
export class RecentUse {
  #units = 0;
  #atMs = 0;

  units(limit: SharedLimit, nowMs: number): number {
    if (nowMs > this.#atMs) this.#units *= Math.exp((this.#atMs - nowMs) / memoryMsOf(limit));
    this.#atMs = nowMs;
    return this.#units;
  }

  add(units: number, limit: SharedLimit, nowMs: number): void {
    this.#units = Math.max(0, this.units(limit, nowMs) + units);
  }
}
