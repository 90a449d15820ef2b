// The "side" of a budget, window log or session set: the state that does not fit its row in the table. Invariants:
// - A decision reads and charges only the row, whatever the kind. The side catches up on those charges when time
//   advances.
// - Reservations are numbered in ascending order. That number is a reservation's "mark".

import type { SavedUsage } from './saved-usage.ts';

/** The view of a bucket's row that is passed to its SideBucket. */
export type BucketRow = {
  /** Units left; below 0 is debt. */
  readonly level: number;
  /** The size of the bucket, with and without top-ups. */
  readonly capacity: number;
  readonly limit: number;
  /**
   * The timestamp of any charges that the SideBucket has not recorded yet. It is Infinity for a budget, because budgets
   * do not need it.
   */
  readonly atMs: number;
  /**
   * `mark` is the sequence number of the first charge that the SideBucket has not recorded yet. `open` is the number of
   * unrecorded reservations that are still open.
   */
  readonly mark: number;
  readonly open: number;
};

/** The additional state of one bucket. Times are integer monotonic milliseconds, unless their name contains "wall". */
export interface SideBucket {
  /**
   * Returns the lowest mark that qualifies for the fast path. From this mark on, the table may refund all unused units
   * of a reservation without calling `close`.
   */
  freshMark(nextMark: number): number;
  /** Advances to `nowMs` and returns the new level. */
  advance(row: BucketRow, nowMs: number): number;
  /**
   * Closes a reservation with a mark below `freshMark`, and returns how much the level rises. `unused` is negative if
   * the call used more than it reserved.
   */
  close(mark: number, unused: number): number;
  /** Milliseconds until the level reaches `amount`, if nothing else is charged; Infinity for never. */
  waitMs(row: BucketRow, amount: number, nowMs: number): number;
  /** The units of saved usage that still count at `wallMs`. */
  usedSince(saved: SavedUsage, limit: number, wallMs: number): number;
  /** True if `saved` is out of date, meaning that a process restored from it would lose later charges. */
  isStale(saved: SavedUsage, wallMs: number): boolean;
}
