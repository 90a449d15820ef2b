// When the shares of a bucket are called back for a call that lacks them, and how long that call waits.

import type { SharedLimit } from '../protocol/shared-limit.ts';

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
  #upTo = 0;
  #cameBackAtMs = Number.NEGATIVE_INFINITY;

  /** Shares of sidecars up to this weight are called back now. Returns until when the call waits for them. */
  begin(id: string, limit: SharedLimit, upTo: number, nowMs: number): number {
    this.#atMs = nowMs;
    this.#upTo = upTo;
    this.#askedBy = id;
    return nowMs + waitMsOf(limit);
  }

  /** Is a sidecar of this weight among those that were called on last? */
  reaches(weight: number): boolean {
    return weight <= this.#upTo;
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

/**
 * The weight up to which sidecars give back, so that so many units come: lower priorities first. They may have spent much of what they are
 * known to hold, so that must be twice as much. Where a denial would be for hours, all give back.
 */
export function recalledUpTo(
  { isSlow }: SharedLimit,
  holding: readonly { readonly weight: number; readonly leased: number }[],
  units: number,
): number {
  let leased = 0;
  const last = holding
    .toSorted((a, b) => a.weight - b.weight)
    .find((each) => {
      leased += each.leased;
      return leased >= 2 * units;
    });
  return isSlow || last === undefined ? Number.POSITIVE_INFINITY : last.weight;
}

/** In a queue a call keeps its place, and need not wait before. */
function waitMsOf({ isBudget, queues, isSlow }: SharedLimit): number {
  if (queues && !isBudget) return 0;
  return isSlow ? SLOW_RECALL_MS : RECALL_MS;
}
