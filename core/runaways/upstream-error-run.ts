// The "hammering" rule: detects a client that keeps retrying immediately while an upstream responds with 429 or 5xx.

/**
 * A pause starts after this many consecutive errors within the window. A client with exponential backoff starting at
 * half a second never reaches this count.
 */
export const HAMMERING_CALLS = 10;
export const HAMMERING_WINDOW_MS = 60_000;

/** The pause if the upstream sends no Retry-After. */
const USUAL_PAUSE_MS = 30_000;
const MAX_PAUSE_MS = 600_000;

/** Tracks an upstream's current streak of 429 and 5xx responses. Any other response ends the streak. */
export class UpstreamErrorRun {
  /** No call is sent to the upstream before this time; 0 before the first pause. */
  pausedUntilMs = 0;
  /** True once users have been notified. */
  isNotified = false;
  #timesMs: number[] = [];

  /**
   * Records an error response. After a pause, each further error starts a new pause, unless a full window has passed.
   */
  addError(nowMs: number, retryAfterMs = USUAL_PAUSE_MS): void {
    if (nowMs < this.pausedUntilMs) return;
    const timesMs = this.#timesMs.slice(1 - HAMMERING_CALLS).concat(nowMs);
    this.#timesMs = timesMs;
    const isDense = timesMs.length === HAMMERING_CALLS && nowMs - (timesMs[0] ?? 0) <= HAMMERING_WINDOW_MS;
    const continues = this.pausedUntilMs > 0 && nowMs - this.pausedUntilMs <= HAMMERING_WINDOW_MS;
    if (isDense || continues) this.pausedUntilMs = nowMs + Math.min(retryAfterMs, MAX_PAUSE_MS);
    else this.isNotified = false;
  }
}
