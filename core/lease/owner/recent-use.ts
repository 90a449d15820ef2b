// The recent use of a bucket. Invariant: all sums of a limit fade alike, so their ratios are fractions of its use.

import type { SharedLimit } from '../protocol/shared-limit.ts';
import { FadingSum } from './fading-sum.ts';

const MEMORY_FILLS = 4;

/** The time over which use is averaged. */
export function memoryMsOf({ fillMs }: SharedLimit): number {
  return MEMORY_FILLS * fillMs;
}

/** The use of one sidecar, or of all. */
export class RecentUse extends FadingSum {
  units(limit: SharedLimit, nowMs: number): number {
    return this.valueAt(memoryMsOf(limit), nowMs);
  }

  add(units: number, limit: SharedLimit, nowMs: number): void {
    this.increase(units, memoryMsOf(limit), nowMs);
  }
}
