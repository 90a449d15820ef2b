// The most that a sidecar's recent calls have needed at once. It fades with calls and not with time, so an agent that
// pauses is served from its share again when it continues.

import type { SidecarTuning } from './tuning.ts';

export class RecentPeak {
  value = 0;
  readonly #tuning: SidecarTuning;
  /** What the calls of the current burst would have needed if they had not gone to the owner. */
  #missed = 0;
  #missedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(tuning: SidecarTuning) {
    this.#tuning = tuning;
  }

  /** Records a new call. `units` is what it needs together with the earlier calls that were decided locally. */
  count(units: number, nowMs: number): void {
    if (nowMs >= this.#missedUntilMs) this.#missed = 0;
    this.value = Math.max(this.value * (1 - this.#tuning.peakDecay), units + this.#missed);
  }

  /** Records that the call that was just counted goes to the owner. `units` is what it needs by itself. */
  countMiss(units: number, nowMs: number): void {
    if (this.#missed === 0) this.#missedUntilMs = nowMs + this.#tuning.burstMs;
    this.#missed += units;
  }
}
