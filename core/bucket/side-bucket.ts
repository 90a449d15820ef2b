// What stands beside the row of a bucket that gets its units back one by one, and knows when each comes back. Token
// buckets, gauges and budgets have none.
//
// Decisions read and charge the row alone, as for every bucket. Whatever was charged under its present time is therefore
// found as the difference between what the row and the side say is used, when time passes for the bucket.

/** Which side a bucket has. Log: every charge for one window. Sessions: who is active. */
export type SideKind = 'Log' | 'Sessions';

/** Units that come back together, if nothing happens before. */
export type Release = { readonly atMs: number; readonly units: number };

/** The row of a bucket as it was when its time last passed, and what was charged since. */
export type Past = {
  /** Units used in all. What the side does not know of was charged at `atMs`. */
  readonly used: number;
  readonly atMs: number;
  /** What was charged at `atMs` has this mark and later ones. */
  readonly mark: number;
};

/** Keeps one bucket. Times are whole monotonic milliseconds. */
export interface SideBucket {
  readonly kind: SideKind;
  /** Units are used for this long when they are taken. */
  readonly lastsMs: number;
  /** The first mark that the table may close by itself: the bucket then takes back all that was not used. */
  freshMark(nextMark: number): number;
  /** Time passes: how many units are used at `nowMs`. */
  advance(past: Past, nowMs: number): number;
  /**
   * A reservation ends whose mark is below `freshMark`. `unused` is below 0 for one that used more than it reserved.
   * How much the level rises.
   */
  close(mark: number, unused: number): number;
  /** When what it knows of comes back, soonest first. */
  releases(): Iterable<Release>;
}

/** When `used` units come back: what the side knows of, then what was charged since, which was at `nowMs`. */
export function* releasesOf(side: SideBucket, used: number, nowMs: number): Iterable<Release> {
  let known = 0;
  for (const release of side.releases()) {
    known += release.units;
    yield release;
  }
  if (used > known) yield { atMs: nowMs + side.lastsMs, units: used - known };
}
