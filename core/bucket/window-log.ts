// An exact log of what a bucket was charged: each charge is used for one window, to the millisecond. So there is no
// window, wherever it begins, in which more than the limit was charged. What was charged in one millisecond is one entry;
// a bucket of `limit` units has at most `limit` of them.

import type { Past, Release, SideBucket } from './side-bucket.ts';

type Entry = { readonly atMs: number; readonly mark: number; units: number };

/** The charges of one bucket that are not older than its window. */
export class WindowLog implements SideBucket {
  readonly kind = 'Log';
  readonly lastsMs: number;
  /** Ascending by time and by mark; each holds something. */
  readonly #entries: Entry[] = [];
  #used = 0;

  constructor(windowMs: number) {
    this.lastsMs = windowMs;
  }

  freshMark(nextMark: number): number {
    return nextMark;
  }

  advance({ used, atMs, mark }: Past, nowMs: number): number {
    const units = used - this.#used;
    if (units > 0) this.#entries.push({ atMs, mark, units });
    let expired = 0;
    let left = used;
    for (const entry of this.#entries) {
      if (entry.atMs + this.lastsMs > nowMs) break;
      expired += 1;
      left -= entry.units;
    }
    if (expired > 0) this.#entries.splice(0, expired);
    this.#used = left;
    return left;
  }

  /** What was not used never was: its entry shrinks. Of a charge that has left the window nothing comes back. */
  close(mark: number, unused: number): number {
    // What was used beyond the reservation is charged at the time of the row.
    if (unused <= 0) return unused;
    const at = this.#entries.findLastIndex((entry) => entry.mark <= mark);
    const entry = this.#entries[at];
    if (entry === undefined) return 0;
    const units = Math.min(unused, entry.units);
    entry.units -= units;
    this.#used -= units;
    if (entry.units === 0) this.#entries.splice(at, 1);
    return units;
  }

  *releases(): Iterable<Release> {
    for (const { atMs, units } of this.#entries) yield { atMs: atMs + this.lastsMs, units };
  }
}
