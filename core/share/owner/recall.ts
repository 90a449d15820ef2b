// When the shares of a bucket are called back for a call that lacks them, and how long that call waits.

import type { SharedLimit } from '../shared-limit.ts';

/** A call waits so long at most for what others give back. */
const RECALL_MS = 120;
/** The same where a denial would be for hours. */
export const SLOW_RECALL_MS = 1_000;
/** Shares are called back so often at most. */
const PAUSE_MS = 250;

/** Of one bucket. Time is whole monotonic milliseconds. */
export class Recall {
  #atMs = Number.NEGATIVE_INFINITY;
  #askedBy = '';
  #cameBackAtMs = Number.NEGATIVE_INFINITY;

  /** Shares are called back now. Returns until when the call waits for them. */
  begin(id: string, limit: SharedLimit, nowMs: number): number {
    this.#atMs = nowMs;
    this.#askedBy = id;
    return nowMs + waitMsOf(limit);
  }

  /** A sidecar has given something back. */
  cameBack(nowMs: number): void {
    this.#cameBackAtMs = nowMs;
  }

  /** Is what comes back for calls that ask? */
  isOn({ isSlow }: SharedLimit, nowMs: number): boolean {
    return nowMs < this.#atMs + (isSlow && !this.#hasComeBack ? SLOW_RECALL_MS : RECALL_MS);
  }

  /** Until when a call of this sidecar waits for what is being called back already; undefined: it is time to `begin`. */
  comesByMs(id: string, limit: SharedLimit, nowMs: number): number | undefined {
    const waitMs = waitMsOf(limit);
    const nextMs = this.#atMs + PAUSE_MS;
    if (limit.isSlow && waitMs > 0) {
      if (this.#hasComeBack) return nowMs < nextMs ? nextMs : undefined;
      return nowMs < nextMs + waitMs ? this.#atMs + waitMs : undefined;
    }
    if (nowMs >= nextMs) return undefined;
    // What came back may have gone to others: then it may recall in its turn, once.
    const isNext = waitMs > 0 && !this.isOn(limit, nowMs) && id !== this.#askedBy;
    return isNext ? nextMs : this.#atMs + waitMs;
  }

  get #hasComeBack(): boolean {
    return this.#cameBackAtMs > this.#atMs;
  }
}

/** In a queue a call keeps its place, and need not wait before. */
function waitMsOf({ isBudget, queues, isSlow }: SharedLimit): number {
  if (queues && !isBudget) return 0;
  return isSlow ? SLOW_RECALL_MS : RECALL_MS;
}
