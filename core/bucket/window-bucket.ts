// The base class of window logs and session sets. Invariant: each used unit is released after one window. This includes
// charges that so far appear only in the table row.

import type { WindowKind } from './bucket-shape.ts';
import { hasExpired, isOutdated, type SavedUsage } from './saved-usage.ts';
import type { BucketRow, SideBucket } from './side-bucket.ts';
import { type Release, roomAtMs, type WindowRoom } from './window-room.ts';

/** A SideBucket whose units are released individually. */
export abstract class WindowBucket implements SideBucket {
  abstract readonly kind: WindowKind;
  /** How long a charged unit counts as used. */
  readonly lastsMs: number;

  constructor(windowMs: number) {
    this.lastsMs = windowMs;
  }

  abstract freshMark(nextMark: number): number;
  abstract advance(row: BucketRow, nowMs: number): number;
  abstract close(mark: number, unused: number): number;
  /** The release times of the recorded units, earliest first. */
  protected abstract releases(): Iterable<Release>;

  /** The used units and their release times, as of the row's timestamp. */
  roomOf({ level, capacity, atMs }: BucketRow): WindowRoom {
    const used = capacity - level;
    return {
      nowMs: atMs,
      capacity,
      used,
      lastsMs: this.lastsMs,
      releases: () => this.#allReleases(used, atMs),
    };
  }

  waitMs(row: BucketRow, amount: number, nowMs: number): number {
    return roomAtMs(this.roomOf(row), [], amount) - nowMs;
  }

  usedSince(saved: SavedUsage, _limit: number, wallMs: number): number {
    return hasExpired(saved, this.lastsMs, wallMs) ? 0 : Math.max(0, saved.used);
  }

  isStale(saved: SavedUsage, wallMs: number): boolean {
    return isOutdated(saved, this.lastsMs, wallMs);
  }

  /** Like `releases`, but includes the units charged at `nowMs`, which are not recorded yet. */
  *#allReleases(used: number, nowMs: number): Iterable<Release> {
    let known = 0;
    for (const release of this.releases()) {
      known += release.units;
      yield release;
    }
    if (used > known) yield { atMs: nowMs + this.lastsMs, units: used - known };
  }
}
