// Counts one granted call in the totals of the shares of its budgets, so that a new owner can tell what is spent.
// See core/lease/owner/reconciliation.ts. Invariants:
// - A call is counted only in reports that also carry its end, or in those after the owner has acknowledged that.
//   Otherwise an owner could save the call as both settled and open, and its successor would return the reservation.
// - A call that continues with a new owner is inherited: it is counted with all that it has reserved or used so far.
//   Its end charges that owner what exceeds the estimate, and the share refunds the rest of the difference.

import { toAmount } from '../../call/cost.ts';
import type { CostVector } from '../../call/unit.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { Share } from './share.ts';

/**
 * The amount that an owner has charged to one budget for the call. `findShare` gives the share of that key, if there is
 * one now.
 */
export type BudgetCharge = {
  readonly rule: LimitRule;
  readonly reserved: number;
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

  /** The call began at `sinceMs`. */
  constructor(charges: readonly BudgetCharge[], sinceMs: number) {
    this.#entries = charges.map((charge) => ({ ...charge, counted: 0, held: charge.reserved }));
    this.#sinceMs = sinceMs;
  }

  topUp(usedSoFar: CostVector): void {
    for (const entry of this.#entries) entry.held = Math.max(entry.held, unitsIn(usedSoFar, entry, 0));
  }

  /**
   * Call whenever the call's completion is added to a report, before the shares are. `charged` is the amount that the
   * owner will charge for it if the call is inherited.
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
   * Call this when the owner changes. `continues`: the new owner is told of the call, and will receive its completion.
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

  /** A call of an earlier period is not charged to the one that the share reports on. */
  #findShares(nowMs: number): void {
    if (this.#state !== 'granted') return;
    for (const entry of this.#entries) {
      const share = entry.findShare(nowMs);
      entry.share = share !== undefined && share.periodEndMs <= entry.periodEndMs ? share : undefined;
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
