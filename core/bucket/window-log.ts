// A sliding window log, for `strict` limits and slow rates on tool calls. Invariants:
// - Each charge counts for one window. So no window, wherever it begins, has more charges than the limit.
// - The charges between two calls of `advance` are one entry, and a bucket of `limit` units has at most `limit` entries.
// - Beyond MOST_EXACT entries, the charges in one of a window's SLOTS are one entry, which expires with the last of them.

import type { BucketRow } from './side-bucket.ts';
import { WindowBucket } from './window-bucket.ts';
import type { Release } from './window-room.ts';

/** The largest log in which every charge keeps its own time. */
const MOST_EXACT = 10_000;
const SLOTS = 1_000;

type Entry = { readonly atMs: number; readonly mark: number; units: number };

/** An entry in a form that does not depend on one process's monotonic clock. */
export type LoggedCharge = readonly [ageMs: number, mark: number, units: number];

/** The charges made to one bucket within the last window. */
export class WindowLog extends WindowBucket {
  readonly kind = 'Log';
  /** Non-empty entries in ascending order of time and mark. */
  #entries: Entry[] = [];
  #used = 0;

  freshMark(nextMark: number): number {
    return nextMark;
  }

  advance({ level, capacity, atMs, mark }: BucketRow, nowMs: number): number {
    const used = capacity - level;
    const units = used - this.#used;
    if (units > 0) this.#add({ atMs, mark, units });
    let expired = 0;
    let left = used;
    for (const entry of this.#entries) {
      if (entry.atMs + this.lastsMs > nowMs) break;
      expired += 1;
      left -= entry.units;
    }
    if (expired > 0) this.#entries.splice(0, expired);
    this.#used = left;
    return capacity - left;
  }

  /** A refund shrinks the entry of its charge. A charge that has left the window gets no refund. */
  close(mark: number, unused: number): number {
    // Usage beyond the reservation is charged at the row's timestamp.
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

  /** Returns the recorded charges, with their ages at `nowMs`. */
  snapshot(nowMs: number): LoggedCharge[] {
    return this.#entries.map(({ atMs, mark, units }) => [nowMs - atMs, mark, units]);
  }

  /** Replaces the recorded charges with a `snapshot` that was taken at `atMs`. */
  restore(charges: readonly LoggedCharge[], atMs: number): void {
    this.#entries = charges.map(([ageMs, mark, units]) => ({ atMs: atMs - ageMs, mark, units }));
    this.#used = this.#entries.reduce((sum, { units }) => sum + units, 0);
  }

  #add(entry: Entry): void {
    const last = this.#entries.length > MOST_EXACT ? this.#entries.at(-1) : undefined;
    const slotOf = ({ atMs }: Entry): number => Math.floor(atMs / (this.lastsMs / SLOTS));
    if (last === undefined || slotOf(last) !== slotOf(entry)) this.#entries.push(entry);
    else this.#entries.splice(-1, 1, { ...last, atMs: entry.atMs, units: last.units + entry.units });
  }

  protected *releases(): Iterable<Release> {
    for (const { atMs, units } of this.#entries) yield { atMs: atMs + this.lastsMs, units };
  }
}
