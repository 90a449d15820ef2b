// Computes what a call needs from each bucket: the units that are missing, the wait, and what open calls may refund.
//
// A call that fits immediately bypasses this module, unless one of its budgets has a pace or margins.

import type { BucketIndex } from '../bucket/bucket-shape.ts';
import type { BucketTable } from '../bucket/bucket-table.ts';
import { isSpending } from '../bucket/bucket-usage.ts';
import { waitMsFor } from '../bucket/bucket-waits.ts';
import { BudgetPace } from '../bucket/budget-pace.ts';
import { type CallCost, PROMPT, TYPICAL } from '../call/cost.ts';
import { isLeastCost } from '../call/least-cost.ts';
import { UNIT_TABLE } from '../call/unit.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { Chain } from './chain.ts';
import { OpenCallSums } from './open-calls.ts';
import type { ReservationTable } from './reservation-table.ts';

/** A call's demand on one bucket. A demand with `missing > 0` is a shortage. */
export type Demand = {
  /** Position in the chain. */
  readonly at: number;
  readonly row: BucketIndex;
  /** Units the call would have charged. */
  readonly amount: number;
  /** The least level at which the call is allowed if it runs alone, and the bucket is large enough. */
  readonly minRequired: number;
  /** Units that are missing now; 0 or less when the call fits. */
  readonly missing: number;
  /**
   * Units that open calls may refund when they end. It is Infinity if the call only needs to wait for open calls to
   * end. That is the case under a concurrency limit, and under a budget that may have enough afterwards. For a learned
   * budget, "enough" means the cost of a typical call.
   */
  readonly returnable: number;
  /** The time until the bucket has the amount, assuming no other charges; Infinity if it never will. */
  readonly waitMs: number;
  /** True if the budget has enough units left and the call is delayed only by pacing. */
  readonly isPaced?: boolean;
  /** The margins of running calls. Set only if the call would fit without them. */
  readonly margin?: number;
  /** True if the call cannot fit while stalled calls are open (`Decider.setStalled`), but may fit afterwards. */
  readonly isStalled?: boolean;
};

/** The demands of a call on its buckets. */
export type Demands =
  | { readonly kind: 'short'; readonly shortages: readonly Demand[] }
  | { readonly kind: 'too-large'; readonly shortages: readonly Demand[] };

/** Which level to check: the current one, or the level assuming maximum refunds from open calls. */
export type RoomTime = 'now' | 'later';

/** Reads the buckets and the open reservations of one engine. Charges nothing. */
export class DemandCalculator {
  readonly #buckets: BucketTable;
  readonly #open: OpenCallSums;
  readonly #pace: BudgetPace;
  readonly #outsideOf: (row: BucketIndex) => number;

  constructor(buckets: BucketTable, reservations: ReservationTable, outsideOf: (row: BucketIndex) => number) {
    this.#outsideOf = outsideOf;
    this.#buckets = buckets;
    this.#open = new OpenCallSums(buckets, reservations);
    this.#pace = new BudgetPace(buckets);
  }

  /** The call's demands at these positions of the chain. See `Engine.demands`. */
  demandsAt(chain: Chain, cost: CallCost, positions: readonly number[], nowMs: number): Demands {
    const shortages: Demand[] = [];
    let kind: Demands['kind'] = 'short';
    for (const at of positions) {
      const bucketRow = chain.rows[at] as number;
      this.#buckets.refill(bucketRow, nowMs);
      const isTooLarge = this.#isTooLarge(chain, cost, at);
      if (isTooLarge) kind = 'too-large';
      const amount = isTooLarge ? this.#knownAmount(chain, cost, at) : this.clampedAmount(chain, cost, at);
      if (amount === 0) continue;
      const missing = isTooLarge
        ? amount - this.#buckets.levelOf(bucketRow)
        : this.#missing(chain, cost, at, nowMs);
      const returnable = this.#returnable(chain, cost, at, nowMs);
      const awaited = this.#awaitedAmount(chain, cost, { at, amount }, nowMs);
      const waitMs = waitMsFor(this.#buckets, bucketRow, awaited, nowMs);
      const demand = {
        at,
        row: bucketRow,
        amount,
        missing,
        returnable,
        waitMs,
        minRequired: minRequiredOf(chain, cost, at),
      };
      const isPaced = chain.paced.includes(at) && !isTooLarge && this.#buckets.isBudget(bucketRow);
      const paced = isPaced ? this.#pacedDemand(chain, cost, demand, nowMs) : demand;
      shortages.push(this.#withStalled(chain, this.#withMargins(chain, cost, paced), nowMs));
    }
    return { kind, shortages };
  }

  /** True if the bucket at this position has enough for the call now. */
  fits(chain: Chain, cost: CallCost, at: number, nowMs: number): boolean {
    return (
      this.#missing(chain, cost, at, nowMs) <= 0 &&
      this.missingForMargins(chain, cost, at) <= 0 &&
      !this.#isTooLarge(chain, cost, at)
    );
  }

  /** The units that the call would lack if running calls used their margins. Not positive if they cannot block it. */
  missingForMargins(chain: Chain, cost: CallCost, at: number): number {
    const bucketRow = chain.rows[at] as number;
    const rule = chain.rules[at] as LimitRule;
    const margin = rule.assumeMaxCost === undefined || isLeastCost(cost, rule) ? 0 : this.marginOf(bucketRow);
    const amount = margin === 0 ? 0 : this.clampedAmount(chain, cost, at);
    return amount === 0 ? 0 : amount + margin - this.#buckets.levelOf(bucketRow);
  }

  /**
   * The part of a budget's level that running calls may still need (core/bucket/margins.ts). It is 0 for a sidecar's
   * share, which checks its own margin (core/lease/sidecar/share-margin.ts).
   */
  marginOf(bucketRow: BucketIndex): number {
    const margin = this.#buckets.margins.of(bucketRow);
    if (margin === 0 || !this.#buckets.isBudget(bucketRow)) return 0;
    return Math.max(0, margin - this.#outsideOf(bucketRow));
  }

  /** True if the call's worst-case cost fits every strict limit that counts output. Charges nothing. */
  hasRoom(chain: Chain, cost: CallCost, room: RoomTime, nowMs: number): boolean {
    return chain.capped.every((at) => {
      const bucketRow = chain.rows[at] as number;
      const amount = cost[chain.chargeAt[at] as number] as number;
      this.#buckets.refill(bucketRow, nowMs);
      // Units withheld by pacing also become available later.
      const missing =
        amount - (room === 'now' ? this.#available(chain, at, nowMs) : this.#buckets.levelOf(bucketRow));
      return missing <= 0 || (room === 'later' && missing <= this.#awaitedRefundOf(bucketRow));
    });
  }

  /** The amount charged at this position: its cost, clamped to the bucket's capacity. */
  clampedAmount(chain: Chain, cost: CallCost, at: number): number {
    const bucketRow = chain.rows[at] as number;
    // The hub may lease more than the limit in the cluster's own policy.
    const drawn = this.#buckets.drawn.has(bucketRow) ? this.#buckets.levelOf(bucketRow) : 0;
    const most = Math.max(this.#buckets.capacityOf(bucketRow), drawn);
    return Math.min(cost[chain.chargeAt[at] as number] as number, most);
  }

  /**
   * Returns the first position at which budget pacing blocks the call, searching from `from`. Returns the chain's
   * length if there is none.
   */
  firstAheadOfPace(chain: Chain, cost: CallCost, nowMs: number, from: number): number {
    const isAhead = (at: number): boolean =>
      (cost[chain.chargeAt[at] as number] as number) > Math.max(0, this.#available(chain, at, nowMs));
    return chain.paced.find((at) => at >= from && isAhead(at)) ?? chain.rows.length;
  }

  /**
   * Returns how many units may be refunded to a budget's current period by open calls in this process. Returns
   * undefined if no such call is open.
   */
  refundableOf(bucketRow: BucketIndex): number | undefined {
    return this.#buckets.isSpendingHere(bucketRow) ? this.#open.of(bucketRow).returnable : undefined;
  }

  /** Units that open calls may refund to a bucket, including calls of other processes. */
  returnableOf(bucketRow: BucketIndex): number {
    return this.#open.of(bucketRow).returnable + (this.#buckets.heldElsewhere.get(bucketRow) ?? 0);
  }

  /** The part of `returnableOf` that is worth waiting for, because its calls have not stalled. */
  #awaitedRefundOf(bucketRow: BucketIndex): number {
    return this.returnableOf(bucketRow) - (this.#open.of(bucketRow).stalled?.returnable ?? 0);
  }

  /**
   * Returns how many more units the bucket needs to allow the call. Returns 0 if a learned limit has enough for a
   * typical call and no other call is open.
   */
  #missing(chain: Chain, cost: CallCost, at: number, nowMs: number): number {
    const bucketRow = chain.rows[at] as number;
    const missing = this.clampedAmount(chain, cost, at) - this.#available(chain, at, nowMs);
    const isAlone = missing > 0 && chain.rules[at]?.reserve === 'Learned' && this.#hasNoOpenCall(bucketRow);
    return isAlone && this.#fitsTypicalCall(chain, cost, at, nowMs) ? 0 : missing;
  }

  /** The bucket's level, minus the units withheld by pacing. */
  #available({ rules, rows: bucketRows }: Chain, at: number, nowMs: number): number {
    const bucketRow = bucketRows[at] as number;
    return this.#buckets.levelOf(bucketRow) - this.#pace.notDue(rules[at] as LimitRule, bucketRow, nowMs);
  }

  #isTooLarge(chain: Chain, cost: CallCost, at: number): boolean {
    return this.#knownAmount(chain, cost, at) > this.#buckets.capacityOf(chain.rows[at] as number);
  }

  /**
   * Returns a lower bound on the call's cost. For budgets, the bound also accounts for the prompt size. For rates it
   * does not, because refill pays off the debt of a call that exceeds the burst.
   */
  #knownAmount(chain: Chain, cost: CallCost, at: number): number {
    const known = cost[chain.knownAt[at] as number] as number;
    if (!this.#buckets.isBudget(chain.rows[at] as number)) return known;
    return Math.max(known, cost[PROMPT + (chain.unitAt[at] as number)] as number);
  }

  /** Turns a demand into a shortage if only margins block the call. Time does not help it, but the end of a running call does. */
  #withMargins(chain: Chain, cost: CallCost, demand: Demand): Demand {
    const { at, row, amount, minRequired } = demand;
    const missing = this.missingForMargins(chain, cost, at);
    if (demand.missing > 0 || missing <= 0) return demand;
    return {
      at,
      row,
      amount,
      minRequired,
      missing,
      returnable: Number.POSITIVE_INFINITY,
      waitMs: Number.POSITIVE_INFINITY,
      margin: this.marginOf(row),
    };
  }

  /**
   * Turns a wait for open calls under a budget into a wait for a known time, if the call would not fit even after all
   * calls that have not stalled had ended.
   */
  #withStalled(chain: Chain, demand: Demand, nowMs: number): Demand {
    const { at, row, amount, missing, returnable } = demand;
    const isForEnds = missing > 0 && missing <= returnable && this.#buckets.isBudget(row);
    if (!isForEnds) return demand;
    const sources = [this.#open.of(row).stalled, this.#buckets.margins.stalledElsewhere.get(row)];
    const stalled = sources.filter((each) => each !== undefined);
    if (stalled.length === 0) return demand;
    const stalledMargin = stalled.reduce((sum, { margin }) => sum + margin, 0);
    const untilMs = Math.max(...stalled.map((each) => each.untilMs));
    const needed = amount + Math.max(0, stalledMargin - this.#outsideOf(row));
    const refund = this.#awaitedRefundOf(row);
    const isDue = amount <= this.#available(chain, at, nowMs) + refund;
    if (isDue && needed <= this.#buckets.levelOf(row) + refund) return demand;
    // A new period may make room before the stalled calls are settled.
    const roomMs = Math.max(isDue ? 0 : demand.waitMs, waitMsFor(this.#buckets, row, needed, nowMs));
    const waitMs = Math.max(1, Math.min(untilMs - nowMs, roomMs));
    return { ...demand, returnable: 0, waitMs, isStalled: true };
  }

  /** Returns the demand on a paced budget, including the wait caused by pacing. */
  #pacedDemand(chain: Chain, cost: CallCost, demand: Demand, nowMs: number): Demand {
    const { at, row: bucketRow } = demand;
    const rule = chain.rules[at] as LimitRule;
    const amount = this.#awaitedAmount(chain, cost, demand, nowMs);
    const returnable = this.#awaitedRefundOf(bucketRow);
    const isLeft = amount <= this.#buckets.levelOf(bucketRow) + returnable;
    return {
      ...demand,
      waitMs: this.#pace.waitMs(rule, bucketRow, { amount, returnable }, nowMs),
      isPaced: isLeft && this.#pace.notDue(rule, bucketRow, nowMs) > 0,
    };
  }

  /**
   * Returns the number of units that the call must wait for. This is normally the call's own amount. If a learned
   * budget cannot cover even a typical call, the result is capped at the typical amount.
   */
  #awaitedAmount(
    chain: Chain,
    cost: CallCost,
    { at, amount }: Pick<Demand, 'at' | 'amount'>,
    nowMs: number,
  ): number {
    const typical = cost[TYPICAL + (chain.unitAt[at] as number)] as number;
    const isAwaited = isLearnedBudget(chain, at) && typical > this.#available(chain, at, nowMs);
    return isAwaited ? Math.min(typical, amount) : amount;
  }

  /** True if a typical call would fit assuming maximum refunds from open calls. */
  #fitsTypicalCall(chain: Chain, cost: CallCost, at: number, nowMs: number): boolean {
    const bucketRow = chain.rows[at] as number;
    const left = this.#available(chain, at, nowMs) + this.#awaitedRefundOf(bucketRow);
    return (cost[TYPICAL + (chain.unitAt[at] as number)] as number) <= left;
  }

  /** True if no open call has reserved units from this budget or token bucket. */
  #hasNoOpenCall(bucketRow: BucketIndex): boolean {
    const buckets = this.#buckets;
    return buckets.isBudget(bucketRow)
      ? !isSpending(buckets, bucketRow)
      : buckets.isEven(bucketRow) && !buckets.isOpen(bucketRow);
  }

  /** See `Demand.returnable`. */
  #returnable(chain: Chain, cost: CallCost, at: number, nowMs: number): number {
    const bucketRow = chain.rows[at] as number;
    if (this.#buckets.isGauge(bucketRow)) return Number.POSITIVE_INFINITY;
    if (isLearnedBudget(chain, at))
      return this.#fitsTypicalCall(chain, cost, at, nowMs) ? Number.POSITIVE_INFINITY : 0;
    // Request counts are not refunded once a call is made. Skip the sum: an owner may have thousands of open calls.
    const { unit } = chain.rules[at] as LimitRule;
    if (UNIT_TABLE[unit].measure === 'count' && !this.#buckets.isBudget(bucketRow)) return 0;
    const returnable = this.#awaitedRefundOf(bucketRow);
    const mayFit = this.#buckets.isBudget(bucketRow) && this.#missing(chain, cost, at, nowMs) <= returnable;
    return mayFit ? Number.POSITIVE_INFINITY : returnable;
  }
}

/** A learned limit allows a call that runs alone if a typical call fits. */
function minRequiredOf({ rules, chargeAt, unitAt }: Chain, cost: CallCost, at: number): number {
  const charge = cost[chargeAt[at] as number] as number;
  const typical = cost[TYPICAL + (unitAt[at] as number)] as number;
  return rules[at]?.reserve === 'Learned' ? Math.min(charge, typical) : charge;
}

function isLearnedBudget({ rules }: Chain, at: number): boolean {
  return rules[at]?.reserve === 'Learned' && rules[at]?.shape.calendar !== undefined;
}
