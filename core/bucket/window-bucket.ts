// What window logs and session sets have in common.
// Invariant: each used unit comes back after one window, even if only the row knows of its charge yet.

import type { WindowKind } from './bucket-shape.ts';
import { hasExpired, isOutdated, type SavedUse } from './saved-use.ts';
import type { BucketRow, SideBucket } from './side-bucket.ts';
import { type Release, roomAtMs, type WindowRoom } from './window-room.ts';

/** A side whose units come back one by one. */
export abstract class WindowBucket implements SideBucket {
  abstract readonly kind: WindowKind;
  /** How long each unit is used. */
  readonly lastsMs: number;

  constructor(windowMs: number) {
    this.lastsMs = windowMs;
  }

  abstract freshMark(nextMark: number): number;
  abstract advance(row: BucketRow, nowMs: number): number;
  abstract close(mark: number, unused: number): number;
  /** When the units come back that this side knows of, soonest first. */
  protected abstract releases(): Iterable<Release>;

  /** The used units and when they come back, as of the row's time. */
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

  usedSince(saved: SavedUse, _limit: number, wallMs: number): number {
    return hasExpired(saved, this.lastsMs, wallMs) ? 0 : Math.max(0, saved.used);
  }

  isStale(saved: SavedUse, wallMs: number): boolean {
    return isOutdated(saved, this.lastsMs, wallMs);
  }

  /** Adds the units that were charged at `nowMs`, which this side does not know yet. */
  *#allReleases(used: number, nowMs: number): Iterable<Release> {
    let known = 0;
    for (const release of this.releases()) {
      known += release.units;
      yield release;
    }
    if (used > known) yield { atMs: nowMs + this.lastsMs, units: used - known };
  }
}
