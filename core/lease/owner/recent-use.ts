// What was used of a bucket lately: a sum that fades over the time in which the bucket fills four times.

import type { SharedLimit } from '../protocol/shared-limit.ts';

const MEMORY_FILLS = 4;

/** The time over which use is averaged. */
export function memoryMsOf({ fillMs }: SharedLimit): number {
  return MEMORY_FILLS * fillMs;
}

/** Of one sidecar, or of all. Time is whole monotonic milliseconds. */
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
