// The rule "hammering": a provider refuses, and its client asks again at once.

/** Refusals in a row within the window. A client that doubles its wait from half a second on never has as many. */
export const HAMMERING_CALLS = 10;
export const HAMMERING_WINDOW_MS = 60_000;

/** Where the provider names no wait. */
const USUAL_PAUSE_MS = 30_000;
const MAX_PAUSE_MS = 600_000;

/** The refusals since the last answer. */
export class DenialRun {
  /** Until then the provider is not asked; 0 before the first pause. */
  pausedUntilMs = 0;
  /** People know of it. */
  isTold = false;
  #timesMs: number[] = [];

  /** Once it has paused, each further refusal pauses it again, unless its client has kept quiet for a window. */
  refused(nowMs: number, retryAfterMs = USUAL_PAUSE_MS): void {
    if (nowMs < this.pausedUntilMs) return;
    const timesMs = this.#timesMs.slice(1 - HAMMERING_CALLS).concat(nowMs);
    this.#timesMs = timesMs;
    const isDense = timesMs.length === HAMMERING_CALLS && nowMs - (timesMs[0] ?? 0) <= HAMMERING_WINDOW_MS;
    const goesOn = this.pausedUntilMs > 0 && nowMs - this.pausedUntilMs <= HAMMERING_WINDOW_MS;
    if (isDense || goesOn) this.pausedUntilMs = nowMs + Math.min(retryAfterMs, MAX_PAUSE_MS);
    else this.isTold = false;
  }
}
