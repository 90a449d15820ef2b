// Watches one running call for an overrun of any of its budgets. core/decide/overrun.ts has the rule.

import type { BucketIndex } from '../../core/bucket/bucket-shape.ts';
import type { Call } from '../../core/call/call.ts';
import type { CallCost } from '../../core/call/cost.ts';
import type { CostVector } from '../../core/call/unit.ts';
import type { Chain } from '../../core/chain/chain.ts';
import type { ReservationId } from '../../core/chain/reservation-table.ts';
import { boundsRunningCalls, denyOverrun, isPastMaximum } from '../../core/decide/overrun.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { CallBudget, ProbeResult } from './budget-probe.ts';
import type { CallContext } from './call-context.ts';

/** How long a call may run while its budget's state is unknown. That covers a takeover after a crash of the owner. */
const MAX_UNKNOWN_MS = 20_000;

/** One of a call's reservations. */
type Reserved = {
  readonly id: ReservationId;
  readonly call: Call;
  readonly chain: Chain;
  readonly cost: CallCost;
};

type WatchedBudget = CallBudget & {
  readonly cost: CallCost;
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

  constructor(context: Pick<CallContext, 'governor' | 'clock'>, reservations: readonly Reserved[]) {
    this.#context = context;
    this.#budgets = reservations.flatMap(({ id: reservation, call, chain: { rules, rows }, cost }) =>
      rules.flatMap((rule, at) =>
        boundsRunningCalls(rule) ? { rule, row: rows[at] as BucketIndex, call, cost, reservation } : [],
      ),
    );
  }

  /** Checks each budget under which the call has passed its maximum. Other budgets cost no request and no write. */
  check(running: RunningCall): void {
    if (this.#budgets.length === 0) return;
    const produced = running.produced();
    const passed = this.#budgets.filter(({ rule, cost }) => isPastMaximum(rule, cost, produced));
    if (passed.length === 0) return;
    const usage = running.charge();
    for (const budget of passed) {
      if (budget.cancel !== undefined || !this.#isEnforced(budget)) continue;
      const used = usage[budget.rule.unitIndex] as number;
      let hasEnded = false;
      budget.cancel = this.#context.governor.budgetProbe.check(budget, used, (state) => {
        budget.cancel = undefined;
        hasEnded = this.#mustEnd(budget, state);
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

  #mustEnd(budget: WatchedBudget, state: ProbeResult): boolean {
    if (state !== 'unknown') {
      budget.unknownSinceMs = undefined;
      return state === 'spent';
    }
    const nowMs = this.#context.clock.nowMs();
    budget.unknownSinceMs ??= nowMs;
    return nowMs - budget.unknownSinceMs >= MAX_UNKNOWN_MS;
  }
}
