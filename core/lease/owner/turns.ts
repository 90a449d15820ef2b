// Sidecars that want more of a full bucket than there is take turns. Each is told when the bucket will have refilled for it, and asks for
// nothing until then. So their owner hears of each once or twice a second, and not of every call.

import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';
import { leasable, MOST_DENIED_MS } from './share-size.ts';

/** A sidecar that comes for its turn is there within this time. */
const LATE_MS = 150;
/** A report that leaves anyway may be so early. */
const EARLY_MS = 50;
/** All turns together give what refills in this time, at most. */
const ROUND_MS = 1_000;
/** Turns are over so long after the last one. */
const OVER_MS = 2_000;
/** Who got nothing waits as if it had got this part of a turn. */
const LEAST_TAKEN = 0.25;
/** Turns are timed so that the bucket stays so full, or keeps this part of a round if that is less: sidecars do not come evenly. */
const CUSHION = 0.25;
/**
 * While the bucket is full, waits halve in about this time; while it is empty they double, up to what the line needs. A wait shows its
 * effect only a round later: scaled any faster, sidecars come in waves.
 */
const SCALING_MS = 1_100;
const LEAST_SCALE = 0.01;

/** A sidecar whose turn is over, and the bucket as it is now. */
export type NextTurn = {
  /** Units that it will want next. */
  readonly units: number;
  /** It uses so much that it must wait although it lacked nothing. */
  readonly isBusy: boolean;
  /** Units that the bucket has for it, and by which the bucket can still refill. */
  readonly level: number;
  readonly room: number;
  /** It waits so many times as long as others who got as much. */
  readonly slowness: number;
};

/** Since a sidecar was last told of a turn: the units that it got, and whether a call of it found too few. */
type Tally = { taken: number; hasLacked: boolean };

/** Units that all sidecars together should hold while they take turns. */
export function leasableInTurns(limit: SharedLimit): number {
  return Math.min(leasable(limit, limit.burst), refilledIn(limit, ROUND_MS));
}

/** Of one bucket. Time is whole monotonic milliseconds. */
export class Turns {
  readonly #turns = new Map<string, { readonly atMs: number; readonly units: number }>();
  readonly #tallies = new Map<string, Tally>();
  /** Of all turns. */
  #units = 0;
  #lastAtMs: number;
  #sweptMs: number;
  /** Of all waits, up to 1. Not all in the line want all that they could have, and the bucket must not overflow for them. */
  #scale = 1;

  constructor(nowMs: number) {
    this.#lastAtMs = nowMs;
    this.#sweptMs = nowMs;
  }

  /** Has nobody had to wait lately? */
  isOver(nowMs: number): boolean {
    return nowMs >= this.#lastAtMs + OVER_MS;
  }

  /** How long the sidecar has yet to wait; 0 where its turn has come, or it has none. */
  waitMs(id: string, nowMs: number): number {
    const waitMs = (this.#turns.get(id)?.atMs ?? nowMs) - nowMs;
    return waitMs > EARLY_MS ? waitMs : 0;
  }

  /** The sidecar got so many units; below 0 it gave them back. */
  took(id: string, units: number): void {
    const tally = this.#tallyOf(id);
    tally.taken = Math.max(0, tally.taken + units);
  }

  /** A call of it found too few. */
  lacked(id: string): void {
    this.#tallyOf(id).hasLacked = true;
  }

  /**
   * Returns how long the sidecar waits for its next turn; 0 for one that may ask when it likes. That is until the bucket has refilled for all
   * others and for it, and longer or shorter by how much it got. So all end up with the same units, whatever their calls cost.
   */
  next(
    id: string,
    { units, isBusy, level, room, slowness }: NextTurn,
    { perMs }: SharedLimit,
    nowMs: number,
  ): number {
    const { taken, hasLacked } = this.#tallyOf(id);
    const size = Math.max(1, level + room);
    this.forget(id);
    if (nowMs >= this.#sweptMs + EARLY_MS) this.#sweep(Math.max(0, level) / size, nowMs);
    if (!hasLacked && !(isBusy && taken > 0)) return 0;
    const all = this.#units + units;
    const weight = Math.max(LEAST_TAKEN, (taken * (this.#turns.size + 1)) / all);
    const missing = all + CUSHION * Math.min(size, perMs * ROUND_MS) - level;
    const waitMs = Math.floor(Math.min((this.#scale * slowness * weight * missing) / perMs, MOST_DENIED_MS));
    if (waitMs <= 0) return 0;
    this.#turns.set(id, { atMs: nowMs + waitMs, units });
    this.#units = all;
    // One busy sidecar beside a full bucket would else wait a moment each time, and turns would never end.
    if (waitMs <= EARLY_MS) return 0;
    this.#lastAtMs = Math.max(this.#lastAtMs, nowMs + waitMs);
    return waitMs;
  }

  /** The sidecar is gone, or need not wait. */
  forget(id: string): void {
    this.#units -= this.#turns.get(id)?.units ?? 0;
    this.#turns.delete(id);
    this.#tallies.delete(id);
  }

  /** Who has not come is not waited for. `fullness`: of the bucket, from 0 to 1. */
  #sweep(fullness: number, nowMs: number): void {
    const steps = Math.min(1, (nowMs - this.#sweptMs) / SCALING_MS);
    this.#scale = Math.max(LEAST_SCALE, Math.min(1, this.#scale * 2 ** (steps * (1 - 2 * fullness))));
    this.#sweptMs = nowMs;
    for (const [id, { atMs }] of this.#turns) if (nowMs >= atMs + LATE_MS) this.forget(id);
  }

  #tallyOf(id: string): Tally {
    const tally = this.#tallies.get(id) ?? { taken: 0, hasLacked: false };
    this.#tallies.set(id, tally);
    return tally;
  }
}
