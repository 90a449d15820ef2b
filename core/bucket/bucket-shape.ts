// What a bucket enforces: its numbers, and of which of four kinds it is (token bucket, gauge, budget, or one with a side).

import { type Calendar, NOMINAL_SECONDS } from '../common/calendar.ts';
import type { SideKind } from './side-bucket.ts';

/**
 * What a bucket enforces. `windowMs: 0` makes a gauge (concurrency): no refill, only what is given back. A calendar makes
 * a budget: no refill until its period ends, and a window of BUDGET_WINDOW_MS.
 */
export type BucketShape = {
  /** Bucket size in units: burst, the maximum of a gauge, or the limit of a budget. */
  readonly capacity: number;
  /** Units per window; 0 for a gauge. */
  readonly limit: number;
  readonly windowMs: number;
  readonly calendar?: Calendar;
  /** What keeps its level; absent for token buckets, gauges and budgets. */
  readonly side?: SideKind;
};

/** Time as such brings nothing back to a budget. */
export const BUDGET_WINDOW_MS = Number.POSITIVE_INFINITY;

/** Index of a bucket in the table. */
export type Slot = number;

/** Seconds of its window, of a budget the usual length of its period; 0 where it has none. */
export function windowSecondsOf({ windowMs, calendar }: BucketShape): number {
  return calendar === undefined ? windowMs / 1_000 : NOMINAL_SECONDS[calendar.period];
}

/** Do two shapes of one rule enforce the same? The period is part of a rule's identity, so it is not compared. */
export function isSameShape(a: BucketShape, b: BucketShape): boolean {
  const isSameKind = a.side === b.side && a.calendar?.timeZone === b.calendar?.timeZone;
  return a.capacity === b.capacity && a.limit === b.limit && a.windowMs === b.windowMs && isSameKind;
}
