// The "side" of a budget, window log or session set: the state that does not fit its row in the table. Invariants:
// - A decision reads and charges only the row, whatever the kind. The side learns of those charges when time passes.
// - Reservations are numbered in ascending order. That number is a reservation's "mark".

import type { SavedUse } from './saved-use.ts';

/** The row of a bucket, as its side reads it. */
export type BucketRow = {
  /** Units left; below 0 is debt. */
  readonly level: number;
  /** The size of the bucket, with the extra amounts of a budget and without them. */
  readonly capacity: number;
  readonly limit: number;
  /** The time of the charges that the side does not know yet. Infinity for a budget, which needs no such time. */
  readonly atMs: number;
  /** The first mark of those charges, and how many of their reservations are open. */
  readonly mark: number;
  readonly open: number;
};

/** The side of one bucket. Times are whole monotonic milliseconds, unless their name says "wall". */
export interface SideBucket {
  /** The first mark whose reservations the table may close without the side, by refunding all that was not used. */
  freshMark(nextMark: number): number;
  /** Lets time pass, and returns the level at `nowMs`. */
  advance(row: BucketRow, nowMs: number): number;
  /**
   * Closes a reservation with a mark below `freshMark`, and returns how much the level rises. `unused` is negative if
   * the call used more than it reserved.
   */
  close(mark: number, unused: number): number;
  /** Milliseconds until the level reaches `amount`, if nothing else is charged; Infinity for never. */
  waitMs(row: BucketRow, amount: number, nowMs: number): number;
  /** The units of saved use that still count at `wallMs`. */
  usedSince(saved: SavedUse, limit: number, wallMs: number): number;
  /** True if a process that resumed from `saved` would forget charges that were made since. */
  isStale(saved: SavedUse, wallMs: number): boolean;
}
