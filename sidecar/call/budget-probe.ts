// Finds out whether a budget of a running call has anything left.
//
// Only the owner knows that for a shared budget, so the sidecar sends it a reserve request for the smallest amount, and
// returns the grant unused. The owner treats it like any other request: it counts top-ups and possible refunds, recalls
// shares, and draws from the hub.

import type { BucketIndex } from '../../core/bucket/bucket-shape.ts';
import type { Call } from '../../core/call/call.ts';
import { NO_COST } from '../../core/call/cost.ts';
import { withLeastCost } from '../../core/call/least-cost.ts';
import type { Chain } from '../../core/chain/chain.ts';
import { NO_HOLD } from '../../core/chain/hold-policy.ts';
import type { ReservationId } from '../../core/chain/reservation-table.ts';
import type { Decider } from '../../core/decide/decider.ts';
import type { OverrunCause } from '../../core/decide/overrun.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { SharedLimits } from './shared-limits.ts';

/** The bucket of a budget that a running call is charged to. */
export type CallBudget = {
  readonly rule: LimitRule;
  readonly row: BucketIndex;
  /** The call as this budget sees it, which may be on behalf of a payer. */
  readonly call: Call;
  readonly reservation: ReservationId;
};

/** Whether a budget has anything left. */
export type ProbeResult = 'available' | OverrunCause;

export class BudgetProbe {
  readonly #decider: Decider;
  readonly #owners: SharedLimits | undefined;

  constructor(decider: Decider, owners: SharedLimits | undefined) {
    this.#decider = decider;
    this.#owners = owners;
  }

  /**
   * Returns what is left of the shared budget at index `at` of the chain, according to its owner's last report and this
   * process's usage. Returns undefined if that is no longer known.
   */
  lastKnownLeft(chain: Chain, at: number): number | undefined {
    return this.#decider.statuses.balance(chain, at, 0)?.left;
  }

  /**
   * Calls `onState` once. Report the call's progress first; `used` is its usage in the budget's unit. Returns a cancel
   * function if the state follows later, and otherwise undefined.
   */
  check(
    { rule, row, call, reservation }: CallBudget,
    used: number,
    onState: (state: ProbeResult) => void,
  ): (() => void) | undefined {
    const leftHere = this.#decider.statuses.unspentOf(row);
    // A call that the owner has granted is not charged here, so the share says nothing about it.
    const isCovered = leftHere > 0 && this.#decider.reservations.chainOf(reservation)?.rows.includes(row);
    if (isCovered || !rule.shared || this.#owners === undefined) {
      onState(isCovered ? 'available' : 'spent');
      return undefined;
    }
    const cost = withLeastCost(NO_COST, rule.unitIndex);
    const request = { call, cost, metering: 'complete', hold: NO_HOLD, callerHash: () => 0 } as const;
    return this.#owners.reserve(request, [rule], (reply) => {
      if (reply.kind === 'denied') {
        onState(toState(reply.denial));
        return;
      }
      reply.grant.settle(UNSENT);
      // In an outage, any share passes this request. It must cover the whole call, which has not been charged to it.
      onState(reply.alone.length === 0 || leftHere > used ? 'available' : 'unknown');
    });
  }
}

function toState({ class: denyClass, reason }: Denial): ProbeResult {
  if (denyClass === 'UNAVAILABLE') return 'unknown';
  // Any other denial means that the rest is paced, or reserved for running calls.
  return reason === 'BUDGET_EXHAUSTED' || reason === 'LIMIT_IS_ZERO' ? 'spent' : 'available';
}
