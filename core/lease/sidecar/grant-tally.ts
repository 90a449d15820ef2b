// Adds one granted call to the totals of its budgets' shares, so that a new owner can determine what was spent. See
// core/lease/owner/reconciliation.ts. Invariants:
// - A call is counted only in reports that also carry its completion, or after the owner has acknowledged the
//   completion. Otherwise an owner could save the call as both settled and open, and its successor would refund the
//   reservation.
// - A call that continues under a new owner is "inherited": it is counted with everything that it has reserved or used
//   so far. On completion, the new owner is charged any excess over the estimate, and the share refunds the rest of the
//   difference.

import { toAmount } from '../../call/cost.ts';
import type { CostVector } from '../../call/unit.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { Share } from './share.ts';

/**
 * The amount that an owner has charged to one budget for the call. `findShare` returns the sidecar's current share of
 * that budget key, if any.
 */
export type BudgetCharge = {
  readonly rule: LimitRule;
  readonly reserved: number;
  /** What the owner assumes the call to cost at most; Infinity if it assumes nothing. */
  readonly maxCost: number;
  readonly periodEndMs: number;
  findShare(nowMs: number): Share | undefined;
};

type Entry = BudgetCharge & {
  /** Looked up when the call is first counted. */
  share?: Share | undefined;
  counted: number;
  /** The reservation, or what the call has used so far if that is more. */
  held: number;
};

/** A call's total usage. Undefined means that it equals the reservation. */
export type FinalUsage = { readonly used: CostVector | undefined };

export class GrantTally {
  readonly #entries: readonly Entry[];
  readonly #sinceMs: number;
  /** `ended`: the completion has been sent to the current owner. */
  #state: 'granted' | 'inherited' | 'ended' = 'granted';

  /** `sinceMs` is the call's start time. */
  constructor(charges: readonly BudgetCharge[], sinceMs: number) {
    this.#entries = charges.map((charge) => ({ ...charge, counted: 0, held: charge.reserved }));
    this.#sinceMs = sinceMs;
  }

  reportProgress(usedSoFar: CostVector): void {
    for (const entry of this.#entries) entry.held = Math.max(entry.held, unitsIn(usedSoFar, entry, 0));
  }

  /** Call this when the call ends. The owner has set nothing aside for a cost beyond the maximum, so the share does. */
  ended(used: CostVector | undefined): void {
    for (const entry of this.#entries) {
      const excess = unitsIn(used, entry, 0) - entry.maxCost;
      if (excess > 0) entry.findShare(this.#sinceMs)?.freeze(excess);
    }
  }

  /**
   * Call this whenever the call's completion is added to a report, and before the shares are added. For an inherited
   * call, `charged` is the amount that the new owner will charge.
   */
  sendEnd({ used }: FinalUsage, charged: CostVector | undefined, nowMs: number): void {
    this.#findShares(nowMs);
    for (const entry of this.#entries) {
      const units = unitsIn(used, entry, entry.held);
      if (this.#state === 'inherited') {
        const more = unitsIn(charged, entry, 0);
        const unused = Math.max(0, entry.counted + more - units);
        entry.share?.countGranted(more, -entry.counted);
        entry.share?.passRefund(unused, this.#sinceMs);
        entry.counted += more - unused;
      } else this.#count(entry, this.#state === 'granted' ? units : entry.counted, 0);
    }
    this.#state = 'ended';
  }

  /**
   * Call this when the owner changes. `continues` is true if the call is reported to the new owner. That owner then
   * also receives the call's completion.
   */
  changeOwner(end: FinalUsage | undefined, continues: boolean, nowMs: number): void {
    if (end !== undefined) this.sendEnd(end, undefined, nowMs);
    if (!continues) return;
    this.#findShares(nowMs);
    for (const entry of this.#entries) {
      const units = end === undefined ? entry.held : unitsIn(end.used, entry, entry.held);
      this.#count(entry, units, units - (this.#state === 'inherited' ? entry.counted : 0));
    }
    this.#state = 'inherited';
  }

  /** A call from an earlier period is not charged to the share's current period. */
  #findShares(nowMs: number): void {
    if (this.#state !== 'granted') return;
    for (const entry of this.#entries) {
      const share = entry.findShare(nowMs);
      entry.share = share !== undefined && share.bucket.periodEndMs <= entry.periodEndMs ? share : undefined;
    }
  }

  #count(entry: Entry, units: number, moreInherited: number): void {
    entry.share?.countGranted(units - entry.counted, moreInherited);
    entry.counted = units;
  }
}

function unitsIn(amounts: CostVector | undefined, { rule }: BudgetCharge, fallback: number): number {
  return toAmount(amounts?.[rule.unitIndex] ?? Number.NaN, fallback);
}
