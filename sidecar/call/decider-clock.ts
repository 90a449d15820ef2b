// The clock for the decider. Budgets reset by the wall clock, which the decider cannot read itself.

import { JUMP_MS } from '../../core/bucket/wall-clock.ts';
import type { Decider } from '../../core/decide/decider.ts';
import type { Clock } from '../../lib/runtime/clock.ts';

/**
 * Reads the clock for a decider. It also updates the decider's wall clock time when the clock jumps or a budget period
 * ends.
 */
export class DeciderClock {
  readonly #clock: Clock;
  readonly #decider: Decider;

  constructor(clock: Clock, decider: Decider) {
    this.#clock = clock;
    this.#decider = decider;
    decider.setWallClock(clock.nowMs(), clock.wallMs());
  }

  /** Returns monotonic time. First resets the budgets whose period has ended. */
  nowMs(): number {
    const nowMs = this.#clock.nowMs();
    const wallMs = this.#clock.wallMs();
    const decider = this.#decider;
    const hasJumped = Math.abs(wallMs - decider.wallClock.wallMs(nowMs)) > JUMP_MS;
    if (hasJumped || wallMs >= decider.wallClock.nextResetWallMs) decider.setWallClock(nowMs, wallMs);
    return nowMs;
  }
}

/** A decider and its clocks, shared by the governor's helpers. Reading `clock` does not reset budgets. */
export type ClockedDecider = {
  readonly decider: Decider;
  readonly clock: Clock;
  readonly deciderClock: DeciderClock;
};
