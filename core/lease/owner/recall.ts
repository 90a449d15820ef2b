// Decides when the owner recalls a bucket's shares because a call lacks units, and how long that call waits. Invariant:
// calls start at most one recall per `pauseMs`, because a recall costs one message per affected sidecar.

import type { SharedLimit } from '../protocol/shared-limit.ts';
import type { OwnerTuning } from './tuning.ts';

/** `queues` is true if the call that lacks units is queued at once. */
type RecalledLimit = Pick<SharedLimit, 'isSlow' | 'queues'>;

/** The recalls of one bucket. */
export class Recall {
  readonly #tuning: OwnerTuning['recall'];
  #atMs = Number.NEGATIVE_INFINITY;
  #requestedBy = '';
  #upTo = 0;
  #returnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(tuning: OwnerTuning['recall']) {
    this.#tuning = tuning;
  }

  /**
   * Recalls the shares of sidecars whose weight is at most `upTo`. Returns the time at which the call stops waiting for
   * the units.
   */
  begin(id: string, limit: RecalledLimit, upTo: number, nowMs: number): number {
    this.#atMs = nowMs;
    this.#upTo = upTo;
    this.#requestedBy = id;
    return nowMs + this.#waitMsOf(limit);
  }

  /** Whether the last recall included sidecars of this weight. */
  reaches(weight: number): boolean {
    return weight <= this.#upTo;
  }

  markReturned(nowMs: number): void {
    this.#returnedAtMs = nowMs;
  }

  /** Whether a recall is in progress. Returned units then go to reserve requests, not to new leases. */
  isOn({ isSlow }: RecalledLimit, nowMs: number): boolean {
    return (
      nowMs < this.#atMs + (isSlow && !this.#hasReturned ? this.#tuning.slowWaitMs : this.#tuning.waitMs)
    );
  }

  /**
   * Returns the time at which this sidecar's call stops waiting for the current recall, or undefined if the caller
   * should `begin` a new recall.
   */
  comesByMs(id: string, limit: RecalledLimit, nowMs: number): number | undefined {
    const waitMs = this.#waitMsOf(limit);
    const nextMs = this.#atMs + this.#tuning.pauseMs;
    if (limit.isSlow && waitMs > 0) {
      if (this.#hasReturned) return nowMs < nextMs ? nextMs : undefined;
      return nowMs < nextMs + waitMs ? this.#atMs + waitMs : undefined;
    }
    if (nowMs >= nextMs) return undefined;
    // The returned units may have gone to other calls, in which case this call may start one more recall.
    const isNext = waitMs > 0 && !this.isOn(limit, nowMs) && id !== this.#requestedBy;
    return isNext ? nextMs : this.#atMs + waitMs;
  }

  /** No wait is needed if calls are queued, because a queued call keeps its position. */
  #waitMsOf({ queues, isSlow }: RecalledLimit): number {
    if (queues) return 0;
    return isSlow ? this.#tuning.slowWaitMs : this.#tuning.waitMs;
  }

  get #hasReturned(): boolean {
    return this.#returnedAtMs > this.#atMs;
  }
}

/**
 * Returns the highest priority weight that a recall must include to get `units` back. Lower priorities are recalled
 * first. The recall targets twice the needed units, because sidecars may have spent much of what they last reported.
 * For slow limits, all shares are recalled.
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
