// Serves the sidecars of a contended bucket in rounds (design/lease-design.md). The owner sends each sidecar the
// time at which the bucket will have refilled enough for it, which cuts its reports from one per call to one or two per
// second. Invariant: rounds only delay requests and leases, by at most `maxDeniedMs` per wait, and never add units.

import { leasable, refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';
import type { OwnerTuning } from './tuning.ts';

/** The inputs for scheduling a sidecar's next round: its demand and the current status of the bucket. */
export type NextRound = {
  /** Units that the sidecar will want next. */
  readonly units: number;
  /** Whether the sidecar's usage is so high that it must wait even though it did not run short. */
  readonly isBusy: boolean;
  /** The units available to the sidecar, and the bucket's headroom. */
  readonly level: number;
  readonly room: number;
  /** A multiplier for the sidecar's wait, relative to other sidecars that received the same number of units. */
  readonly slowness: number;
};

/**
 * Activity since a sidecar's last scheduled round: the units that it received, and whether any of its calls lacked
 * units.
 */
type Tally = { taken: number; hasLacked: boolean };

/** The rounds at one bucket. */
export class Rounds {
  readonly #tuning: OwnerTuning;
  readonly #rounds = new Map<string, { readonly atMs: number; readonly units: number }>();
  readonly #tallies = new Map<string, Tally>();
  /** The units of all scheduled rounds. */
  #units = 0;
  #lastAtMs: number;
  #sweptMs: number;
  /**
   * Scales all waits by a factor of at most 1. Shorter waits keep the bucket from overflowing when sidecars use fewer
   * units than were scheduled for their rounds.
   */
  #scale = 1;

  constructor(tuning: OwnerTuning, nowMs: number) {
    this.#tuning = tuning;
    this.#lastAtMs = nowMs;
    this.#sweptMs = nowMs;
  }

  /** Units that all sidecars together should hold during rounds. */
  leasable(limit: SharedLimit): number {
    return Math.min(leasable(limit, limit.burst), refilledIn(limit, this.#tuning.rounds.roundMs));
  }

  /** True if no sidecar has had to wait recently. */
  isOver(nowMs: number): boolean {
    return nowMs >= this.#lastAtMs + this.#tuning.rounds.endMs;
  }

  /** How long the sidecar must still wait; 0 if its round is due or it has none. */
  waitMs(id: string, nowMs: number): number {
    const waitMs = (this.#rounds.get(id)?.atMs ?? nowMs) - nowMs;
    return waitMs > this.#tuning.rounds.earlyMs ? waitMs : 0;
  }

  /** Counts units that the sidecar got. Negative units were returned. */
  recordGranted(id: string, units: number): void {
    const tally = this.#tallyOf(id);
    tally.taken = Math.max(0, tally.taken + units);
  }

  /** Records that a call of the sidecar lacked units. */
  recordShortage(id: string): void {
    this.#tallyOf(id).hasLacked = true;
  }

  /**
   * Schedules the sidecar's next round and returns the wait, or 0 if there is none. The wait is the time for the bucket
   * to refill for all waiting sidecars, scaled by how much this sidecar received. All sidecars therefore get equal
   * units, regardless of call size.
   */
  next(
    id: string,
    { units, isBusy, level, room, slowness }: NextRound,
    { perMs }: SharedLimit,
    nowMs: number,
  ): number {
    const { earlyMs, minTaken } = this.#tuning.rounds;
    const { taken, hasLacked } = this.#tallyOf(id);
    const size = Math.max(1, level + room);
    this.forget(id);
    if (nowMs >= this.#sweptMs + earlyMs) this.#sweep(Math.max(0, level) / size, nowMs);
    if (!hasLacked && !(isBusy && taken > 0)) return 0;
    const all = this.#units + units;
    const weight = Math.max(minTaken, (taken * (this.#rounds.size + 1)) / all);
    const waitMs = Math.floor(
      Math.min((this.#scale * slowness * weight * (all - level)) / perMs, this.#tuning.shares.maxDeniedMs),
    );
    if (waitMs <= 0) return 0;
    this.#rounds.set(id, { atMs: nowMs + waitMs, units });
    this.#units = all;
    // Ignore very short waits. Otherwise one busy sidecar at a full bucket would wait briefly each time, and rounds
    // would never end.
    if (waitMs <= earlyMs) return 0;
    this.#lastAtMs = Math.max(this.#lastAtMs, nowMs + waitMs);
    return waitMs;
  }

  /** Cancels the round of a sidecar that was removed or no longer needs to wait. */
  forget(id: string): void {
    this.#units -= this.#rounds.get(id)?.units ?? 0;
    this.#rounds.delete(id);
    this.#tallies.delete(id);
  }

  /** Rescales the waits and drops missed rounds. `fullness` is the bucket's fill ratio, from 0 to 1. */
  #sweep(fullness: number, nowMs: number): void {
    const { scalingMs, minScale, lateMs } = this.#tuning.rounds;
    const steps = Math.min(1, (nowMs - this.#sweptMs) / scalingMs);
    this.#scale = Math.max(minScale, Math.min(1, this.#scale * 2 ** (steps * (1 - 2 * fullness))));
    this.#sweptMs = nowMs;
    for (const [id, { atMs }] of this.#rounds) if (nowMs >= atMs + lateMs) this.forget(id);
  }

  #tallyOf(id: string): Tally {
    const tally = this.#tallies.get(id) ?? { taken: 0, hasLacked: false };
    this.#tallies.set(id, tally);
    return tally;
  }
}
