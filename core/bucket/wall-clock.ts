// The wall clock, by which the periods of budgets end. All else in the engine runs on monotonic time.

/** Converts monotonic time to wall-clock time. Until the first `set`, the two are equal. */
export class WallClock {
  #offsetMs = 0;

  /** Takes a reading of both clocks. */
  set(nowMs: number, wallMs: number): void {
    this.#offsetMs = wallMs - nowMs;
  }

  /** The wall clock at a monotonic time. */
  at(nowMs: number): number {
    return nowMs + this.#offsetMs;
  }
}
