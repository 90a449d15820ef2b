// The wall clock, which determines when budget periods end. Everything else in the engine runs on monotonic time.
// Invariant: between two calls of `set`, it runs exactly as monotonic time does.

/** A larger deviation from monotonic time counts as a clock jump. Smaller ones are drift and rounding. */
export const JUMP_MS = 1_000;

/** Smaller steps are treated as routine clock corrections. */
const CORRECTION_MS = 60_000;

/** How long the clock is considered unstable after a larger step. */
export const UNSTEADY_MS = 86_400_000;

/** Converts monotonic time to wall-clock time. Until the first `set`, the two are equal. */
export class WallClock {
  #offsetMs = 0;
  #unsteadyUntilMs = Number.NEGATIVE_INFINITY;
  /** The latest forward jump. The first reading counts as one, because the clock may be wrong from the start. */
  #jump = { toWallMs: 0, nowMs: Number.NEGATIVE_INFINITY };

  /** Takes a reading of both clocks. */
  set(nowMs: number, wallMs: number): void {
    if (wallMs < this.at(nowMs) - CORRECTION_MS) this.#unsteadyUntilMs = nowMs + UNSTEADY_MS;
    if (wallMs > this.at(nowMs) + CORRECTION_MS) this.#jump = { toWallMs: wallMs, nowMs };
    this.#offsetMs = wallMs - nowMs;
  }

  at(nowMs: number): number {
    return nowMs + this.#offsetMs;
  }

  /** Whether the clock has jumped beyond `wallMs` in the last day, so that this time may not have come yet. */
  hasJumpedOver(wallMs: number, nowMs: number): boolean {
    return wallMs <= this.#jump.toWallMs && nowMs < this.#jump.nowMs + UNSTEADY_MS;
  }

  /** Whether the clock is considered stable. False for a day after it was set back. */
  isSteady(nowMs: number): boolean {
    return nowMs >= this.#unsteadyUntilMs;
  }
}
