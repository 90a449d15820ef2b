// A circuit breaker that opens when an owner's replies stay late.
//
//   closed      Reports flow. As in CoDel, only a delay that persists opens the breaker, so one stall does not.
//   open        Reports pause.
//   half-open   Reports flow on trial. One late reply opens the breaker again, for twice as long.
//
// Invariant: no pause is longer than `maxBackoffMs`.

import type { SidecarTuning } from './tuning.ts';

export type DelayTolerance = {
  /** A longer delay than `closedMs` opens a closed breaker once it has lasted for `standingMs`. */
  readonly closedMs: number;
  readonly standingMs: number;
  /** A longer delay than this ends a trial. */
  readonly trialMs: number;
  /** A number in [0, 1) that differs between sidecars. */
  readonly jitter: number;
};

export class DelayBreaker {
  /** When the last pause ends. */
  openUntilMs = Number.NEGATIVE_INFINITY;
  readonly #tuning: SidecarTuning;
  /** The last pause, without jitter; 0 while the breaker is closed. */
  #backoffMs = 0;
  #lateSinceMs = Number.POSITIVE_INFINITY;
  #timelySinceMs = Number.POSITIVE_INFINITY;

  constructor(tuning: SidecarTuning) {
    this.#tuning = tuning;
  }

  get isClosed(): boolean {
    return this.#backoffMs === 0;
  }

  /** Records the reply to a report that was sent at `sentMs`. */
  replied(sentMs: number, tolerance: DelayTolerance, nowMs: number): void {
    if (sentMs < this.openUntilMs) return;
    if (this.#isLate(nowMs - sentMs, tolerance)) {
      this.#lateSinceMs = Math.min(this.#lateSinceMs, nowMs);
      this.waited(sentMs, tolerance, nowMs);
      return;
    }
    this.#lateSinceMs = Number.POSITIVE_INFINITY;
    this.#timelySinceMs = Math.min(this.#timelySinceMs, nowMs);
    if (nowMs >= this.#timelySinceMs + this.#tuning.trialMs) this.#backoffMs = 0;
  }

  /**
   * Records that a report from after the last pause has had no reply until now. Silence alone does not open a closed
   * breaker, because a sidecar should notice the end of an outage quickly.
   */
  waited(sentMs: number, tolerance: DelayTolerance, nowMs: number): void {
    const { minBackoffMs, maxBackoffMs } = this.#tuning;
    if (!this.#isLate(nowMs - sentMs, tolerance)) return;
    if (this.isClosed && nowMs < this.#lateSinceMs + tolerance.standingMs) return;
    this.#backoffMs = Math.min(maxBackoffMs, Math.max(minBackoffMs, 2 * this.#backoffMs));
    this.openUntilMs = nowMs + Math.ceil(this.#backoffMs * (1 - tolerance.jitter / 2));
    this.#timelySinceMs = Number.POSITIVE_INFINITY;
  }

  /** Ends the pause, so that the trial begins. */
  endPause(): void {
    this.openUntilMs = Number.NEGATIVE_INFINITY;
    this.#lateSinceMs = Number.POSITIVE_INFINITY;
    this.#backoffMs = Math.min(this.#backoffMs, this.#tuning.minBackoffMs / 2);
  }

  #isLate(delayMs: number, { closedMs, trialMs }: DelayTolerance): boolean {
    return delayMs > (this.isClosed ? closedMs : trialMs);
  }
}
