// Watches one running call for an overrun of any of its budgets. core/decide/overrun.ts has the rule.

import type { BucketIndex } from '../../core/bucket/bucket-shape.ts';
import type { Call } from '../../core/call/call.ts';
import type { CallCost } from '../../core/call/cost.ts';
import type { CostVector } from '../../core/call/unit.ts';
import type { Chain } from '../../core/chain/chain.ts';
import type { ReservationId } from '../../core/chain/reservation-table.ts';
import { boundsRunningCalls, denyOverrun, isPastMaximum } from '../../core/decide/overrun.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { differsOnlyInPeriod, type LimitRule } from '../../core/policy/plan.ts';
import type { CallBudget, ProbeResult } from './budget-probe.ts';
import type { CallContext } from './call-context.ts';

/** How long a budget's state must be unknown before that can end a call. It covers a takeover after a crash of the owner. */
const MAX_UNKNOWN_MS = 20_000;

/** How often a call within its maximum notes what is left of its shared budgets. */
const NOTE_INTERVAL_MS = 10_000;

/** One of a call's reservations. */
type Reserved = {
  readonly id: ReservationId;
  readonly call: Call;
  readonly chain: Chain;
  readonly cost: CallCost;
};

type WatchedBudget = CallBudget & {
  readonly cost: CallCost;
  readonly chain: Chain;
  /** The budget's index in `chain`. */
  readonly at: number;
  /** The last known rest of a shared budget, and how much the call had produced when that was noted. */
  known?: { readonly left: number; readonly produced: number };
  /** Set while a request to the owner is open. */
  cancel?: (() => void) | undefined;
  unknownSinceMs?: number | undefined;
};

/** What the watch needs from the running call. */
export interface RunningCall {
  /** Returns the call's output and running time so far. */
  produced(): CostVector;
  /** Charges the call's usage so far, including its running time, and returns that usage. */
  charge(): CostVector;
  /** Called if the call must end, possibly after `check` has returned, and possibly more than once. */
  onOverrun(denial: Denial): void;
}

export class OverrunWatch {
  readonly #context: Pick<CallContext, 'governor' | 'clock'>;
  readonly #budgets: readonly WatchedBudget[];
  #noteAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: Pick<CallContext, 'governor' | 'clock'>, reservations: readonly Reserved[]) {
    this.#context = context;
    this.#budgets = reservations.flatMap(({ id: reservation, call, chain, cost }) =>
      chain.rules.flatMap((rule, at) =>
        boundsRunningCalls(rule)
          ? { rule, row: chain.rows[at] as BucketIndex, chain, at, call, cost, reservation }
          : [],
      ),
    );
  }

  /** Checks each budget under which the call has passed its maximum. Other budgets cost no request and no write. */
  check(running: RunningCall): void {
    if (this.#budgets.length === 0) return;
    const produced = running.produced();
    const passed = this.#budgets.filter(({ rule, cost }) => isPastMaximum(rule, cost, produced));
    this.#noteLeft(produced, passed.length > 0);
    if (passed.length === 0) return;
    const usage = running.charge();
    for (const budget of passed) {
      const used = usage[budget.rule.unitIndex] as number;
      const successor = this.#exceededSuccessorOf(budget, produced);
      if (successor !== undefined) {
        running.onOverrun(denyOverrun(successor, used, 'spent'));
        return;
      }
      if (budget.cancel !== undefined || !this.#isEnforced(budget)) continue;
      let hasEnded = false;
      budget.cancel = this.#context.governor.budgetProbe.check(budget, used, (state) => {
        budget.cancel = undefined;
        hasEnded = this.#mustEnd(budget, state, produced[budget.rule.unitIndex] as number);
        if (state !== 'available' && hasEnded) running.onOverrun(denyOverrun(budget.rule, used, state));
      });
      if (hasEnded) return;
    }
  }

  /** Cancels the open requests to owners. Call it when the call ends. */
  close(): void {
    for (const { cancel } of this.#budgets) cancel?.();
  }

  /** The budget may have been removed, or switched to Shadow mode, since the call was allowed. */
  #isEnforced({ rule }: WatchedBudget): boolean {
    return this.#context.governor.active.policies.rules.some(({ id, shadow }) => id === rule.id && !shadow);
  }

  /**
   * Returns the budget that an edit of the period has put in this one's place, if the call alone has used all of it.
   * The call is not charged to the new budget, so its level says nothing. The old amount includes the key's override.
   */
  #exceededSuccessorOf({ rule }: WatchedBudget, produced: CostVector): LimitRule | undefined {
    const amount = produced[rule.unitIndex] as number;
    if (amount <= rule.shape.capacity) return undefined;
    return this.#context.governor.active.policies.rules.find(
      (each) => boundsRunningCalls(each) && differsOnlyInPeriod(each, rule) && amount > each.shape.capacity,
    );
  }

  /** The sidecar forgets the owner's last report during an outage, so the watch keeps it. */
  #noteLeft(produced: CostVector, isUrgent: boolean): void {
    const { clock, governor } = this.#context;
    const nowMs = clock.nowMs();
    if (!isUrgent && nowMs < this.#noteAtMs) return;
    this.#noteAtMs = nowMs + NOTE_INTERVAL_MS;
    for (const budget of this.#budgets) {
      const { rule, chain, at, known, unknownSinceMs } = budget;
      if (!rule.shared || unknownSinceMs !== undefined) continue;
      const left = governor.budgetProbe.lastKnownLeft(chain, at);
      // An unchanged amount is not a new report, so it does not include the call's further usage.
      if (left !== undefined && left !== known?.left)
        budget.known = { left, produced: produced[rule.unitIndex] as number };
    }
  }

  #mustEnd(budget: WatchedBudget, state: ProbeResult, produced: number): boolean {
    if (state !== 'unknown') {
      budget.unknownSinceMs = undefined;
      return state === 'spent';
    }
    const nowMs = this.#context.clock.nowMs();
    budget.unknownSinceMs ??= nowMs;
    const { known } = budget;
    const isCovered = known !== undefined && produced - known.produced < known.left;
    return !isCovered && nowMs - budget.unknownSinceMs >= MAX_UNKNOWN_MS;
  }
}
