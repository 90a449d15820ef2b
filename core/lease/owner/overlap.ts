// A disconnected sidecar keeps its share and its refill in one bucket of allowance × burst, which stops refilling when it
// is full. So `leased + refilled` overstates what it can have, by the overlap:
//
//   overlap = max(0, refilled - max(0, allowance × burst - leased))
//
// The owner's bucket refills into that room. Otherwise one disconnected sidecar could block the whole limit. But the
// sidecar may turn out not to have had its share, or not to have refilled. Then only what exceeds the overlap comes back.
//
// Example: a burst of 600, and an allowance of 0.5. A reply that leases 200 never arrives.
//
//   after a minute                             leased 200   refilled 300   overlap 200   the owner's level 300
//   the sidecar spends 300, the owner grants 300                                         the owner's level   0
//   the sidecar reports; the lease is void     200 come back, and 200 are charged        the owner's level   0
//
// Without that charge, 800 units could be spent at once. test/models/share.pml has it as the fault SILENT_GIVES_BACK.

import { ROUNDING } from '../protocol/safety.ts';

/** The overlap of one account. It is 0 while the sidecar is connected. */
export class Overlap {
  /** The last overlap; Infinity from `settle` until the next `update` or `endReport`. */
  #last = 0;
  /** How much the overlap has grown over time. The owner's bucket may have refilled that many units. */
  #grown = 0;
  /** The peak amount set aside for the sidecar's refill. */
  #refilled = 0;

  /** Records the current overlap, and what is set aside. */
  update(overlap: number, refilled: number): void {
    this.#grown += Math.max(0, overlap - this.#last);
    this.#last = overlap;
    this.#refilled = Math.max(this.#refilled, refilled);
  }

  /**
   * Returns the number of units to charge when a report frees `returned` units while its sidecar is still disconnected.
   */
  settle(returned: number): number {
    // The reported level includes the refill, so the overlap will jump. That jump must not count as freed capacity.
    this.#last = Number.POSITIVE_INFINITY;
    return Math.ceil(Math.min(this.#grown, returned) - ROUNDING);
  }

  /**
   * Like `settle`, but for a sidecar that has reconnected. If more units were set aside than the sidecar reports as
   * `refilled`, the excess is freed too.
   */
  end(returned: number, refilled: number): number {
    const units = this.settle(returned + Math.max(0, this.#refilled - refilled));
    this.#last = 0;
    this.#grown = 0;
    this.#refilled = 0;
    return units;
  }

  /**
   * Call this after the report is applied. If `update` was not called in the meantime, the next overlap counts in full
   * as freed capacity.
   */
  endReport(): void {
    if (this.#last === Number.POSITIVE_INFINITY) this.#last = 0;
  }
}

/**
 * The total overlap of many accounts, without visiting each for every message. Invariant: it is at most the true total.
 * An overlap only grows with time, and `invalidate` must be called after any other change.
 */
export class OverlapTotal {
  readonly #refreshMs: number;
  readonly #overlaps = new Map<string, number>();
  readonly #stale = new Set<string>();
  #total = 0;
  #refreshedMs = Number.NEGATIVE_INFINITY;

  constructor(refreshMs: number) {
    this.#refreshMs = refreshMs;
  }

  invalidate(id: string): void {
    const overlap = this.#overlaps.get(id);
    if (overlap === undefined) return;
    this.#total -= overlap;
    this.#overlaps.delete(id);
    this.#stale.add(id);
  }

  /** Returns the total of these accounts. `overlapOf` must return 0 for any other. */
  of(ids: Iterable<string>, overlapOf: (id: string) => number, nowMs: number): number {
    const isDue = nowMs >= this.#refreshedMs + this.#refreshMs;
    if (isDue) {
      this.#overlaps.clear();
      this.#total = 0;
      this.#refreshedMs = nowMs;
    }
    for (const id of isDue ? ids : this.#stale) {
      const overlap = overlapOf(id);
      this.#overlaps.set(id, overlap);
      this.#total += overlap;
    }
    this.#stale.clear();
    return Math.max(0, this.#total);
  }
}
