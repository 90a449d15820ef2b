// Counts one granted call in the totals of the shares of its budgets, so that a new owner can tell what is spent.
// See core/lease/owner/reconciliation.ts. Invariants:
// - A call is counted only in reports that also carry its end, or in those after the owner has acknowledged that.
//   Otherwise an owner could save the call as both settled and open, and its successor would return the reservation.
// - A call that still runs when the owner changes is counted as reserved. What it does not use is refunded once.

import { toAmount } from '../../call/cost.ts';
import type { CostVector } from '../../call/unit.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { Share } from './share.ts';

/** What an owner has charged one budget for the call. `findShare` gives the share of that key, if there is one now. */
export type BudgetCharge = {
  readonly rule: LimitRule;
  readonly reserved: number;
  findShare(nowMs: number): Share | undefined;
};

type Entry = BudgetCharge & {
  share?: Share | undefined;
  /** The part of the reservation that is counted. Set once, when the call is first counted. */
  base?: number;
  counted: number;
};

/** What a call used in total; undefined means as reserved. */
export type FinalUse = { readonly used: CostVector | undefined };

export class GrantTally {
  readonly #entries: readonly Entry[];
  /** True while the call runs on the reservation of an earlier owner. */
  #isInherited = false;

  constructor(charges: readonly BudgetCharge[]) {
    this.#entries = charges.map((charge) => ({ ...charge, counted: 0 }));
  }

  /** Call this each time that the call's end goes into a report, before the shares do. */
  sendEnd({ used }: FinalUse, nowMs: number): void {
    for (const entry of this.#entries) {
      const units = usedOf(entry, used);
      this.#count(entry, Math.min(units, entry.reserved), Math.max(0, units - entry.reserved), nowMs);
    }
  }

  /** Call this when the owner changes. What the call uses beyond its reservation is sent to the new one again. */
  changeOwner(over: FinalUse | undefined, nowMs: number): void {
    const becomesInherited = over === undefined && !this.#isInherited;
    this.#isInherited ||= becomesInherited;
    for (const entry of this.#entries) {
      this.#count(entry, Math.min(usedOf(entry, over?.used), entry.reserved), 0, nowMs);
      if (becomesInherited && entry.share !== undefined) entry.share.totals.inherited += entry.reserved;
    }
  }

  /** Call this when the call, which began at `sinceMs`, has ended. */
  end({ used }: FinalUse, sinceMs: number): void {
    if (!this.#isInherited) return;
    this.#isInherited = false;
    for (const entry of this.#entries)
      entry.share?.endInherited(entry.reserved, Math.max(0, entry.reserved - usedOf(entry, used)), sinceMs);
  }

  #count(entry: Entry, base: number, overrun: number, nowMs: number): void {
    if (entry.base === undefined) entry.share = entry.findShare(nowMs);
    entry.base ??= base;
    entry.share?.countGranted(entry.base + overrun - entry.counted);
    entry.counted = entry.base + overrun;
  }
}

function usedOf({ rule, reserved }: BudgetCharge, used: CostVector | undefined): number {
  return toAmount(used?.[rule.unitIndex] ?? Number.NaN, reserved);
}
