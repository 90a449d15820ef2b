// The configuration of a bucket: its parameters, and its kind (token bucket, gauge, budget, window log or session set).
// Invariant: a shape has one kind. It never has both a `calendar` and a `side`.

import { type Calendar, NOMINAL_SECONDS } from '../common/calendar.ts';

/** In a `Log` bucket, each charge counts for one window. In a `Sessions` bucket, each active session uses one unit. */
export type WindowKind = 'Log' | 'Sessions';

/**
 * `windowMs: 0` makes a gauge (concurrency), which has no refill. A `calendar` makes a budget, whose window is
 * BUDGET_WINDOW_MS. A `side` makes a window log or a session set. Any other shape is a token bucket.
 */
export type BucketShape = {
  /** The bucket size in units. This is the burst of a rate, the maximum of a gauge, or the limit of a budget. */
  readonly capacity: number;
  /** The refill in units per window; 0 for a gauge. */
  readonly limit: number;
  readonly windowMs: number;
  readonly calendar?: Calendar;
  /** If set, the bucket is a window log or a session set. */
  readonly side?: WindowKind;
  /**
   * If set, the budget is "drawn": it can spend only the units that its cluster has leased from the hub. See
   * chunk-rows.ts.
   */
  readonly isDrawn?: true;
};

/** The window of a budget. It is infinite because budgets reset by the calendar instead of refilling over time. */
export const BUDGET_WINDOW_MS = Number.POSITIVE_INFINITY;

/** Index of a bucket in the table. */
export type BucketIndex = number;

/**
 * Returns the window length in seconds. For a budget this is the usual length of its period, and for a gauge it is 0.
 */
export function windowSecondsOf({ windowMs, calendar }: BucketShape): number {
  return calendar === undefined ? windowMs / 1_000 : NOMINAL_SECONDS[calendar.period];
}

/** True if two shapes of one rule are equivalent. The period is part of a rule's identity, so it is not compared. */
export function isSameShape(a: BucketShape, b: BucketShape): boolean {
  const isSameKind =
    a.side === b.side && a.isDrawn === b.isDrawn && a.calendar?.timeZone === b.calendar?.timeZone;
  return a.capacity === b.capacity && a.limit === b.limit && a.windowMs === b.windowMs && isSameKind;
}
