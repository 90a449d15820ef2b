// Tracks an allowed call until settlement. It is recorded once, charged as it progresses, and settled once.

import type { TargetEnding, WatchedCall } from '../../core/adaptive/watched-call.ts';
import type { Call } from '../../core/call/call.ts';
import { toRecordedValues } from '../../core/call/custom-parts.ts';
import { type CostVector, METERED_UNITS, UNIT_INDEX } from '../../core/call/unit.ts';
import { type Chain, createChain } from '../../core/chain/chain.ts';
import type { ReservationId } from '../../core/chain/reservation-table.ts';
import { actualOfGroup, hasRequestedModel, type ModelGroup } from '../../core/decide/model-groups.ts';
import { boundsRunningCalls } from '../../core/decide/overrun.ts';
import { actualOf, UNSENT } from '../../core/decide/settlement.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { type CallProgress, type ReservedPart, toCharges, toEstimate } from '../../core/jobs/estimate.ts';
import type { ChargedCall } from '../../core/jobs/job.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { PendingCall } from './admission-step.ts';
import type { CallContext } from './call-context.ts';
import type { CallOutcome, DecidedCall, SettledCall } from './call-observer.ts';
import { type CostKnowledge, toRecordedCost } from './cost-gap.ts';
import { OverrunWatch, type RunningCall } from './overrun-watch.ts';

/** How a call ended, and what it used. */
export type CallSettlement = Omit<SettledCall, 'id' | 'call' | 'chain' | 'durationMs'> & {
  /**
   * The actual usage by unit. A unit that is NaN is charged its reserved amount. If undefined, all units are charged
   * their reserved amounts.
   */
  readonly actual: CostVector | undefined;
  /** True if the sidecar did not see the target's response, so adaptive limits ignore the call. */
  readonly isUnseen?: boolean;
};

const TARGET_ENDINGS: Readonly<Record<CallOutcome, TargetEnding>> = {
  complete: 'served',
  'upstream-broken': 'failed',
  'upstream-failed': 'failed',
  'client-abort': 'left',
  shutdown: 'left',
};

/** The reservations of one call. It holds no reference to the request or response, so it can outlive them. */
export class AllowedCall {
  /** The decision id. */
  readonly id: string;
  /** The call, with its arguments removed to save memory, because it may stay open for a day. */
  readonly call: Call;
  /** The agent's limits that the call was charged to. */
  readonly chain: Chain;
  /** Set if an adaptive limit observes the call. `settle` and `abandon` end the observation. */
  readonly watched: WatchedCall | undefined;
  /** The decision, as it is recorded. */
  readonly decided: DecidedCall;
  readonly #context: CallContext;
  readonly #reservations: (ReservedPart & { readonly id: ReservationId; readonly chain: Chain })[] = [];
  /** Refunded when the call ends, because an outer sidecar charges their buckets. */
  readonly #provisional: readonly ReservationId[];
  readonly #onEnd: PendingCall['onEnd'];
  readonly #isCoveredByPlan: PendingCall['isCoveredByPlan'];
  readonly #pricing: CostKnowledge;
  readonly #allowedAtMs: number;
  /** Created on first use, because most calls end before they are checked. */
  #overruns: OverrunWatch | undefined;
  #isRecorded = false;
  #keepsSlots = false;
  /** The settlement of a call whose reservations stay open until `releaseSlots`. */
  #unreleased: CallSettlement | undefined;

  /** `pending` must already have been granted its reservations. */
  constructor(context: CallContext, pending: PendingCall, decidingMs: number) {
    const { request, reservations, waited, modelChange, onEnd } = pending;
    const [own] = reservations;
    if (own === undefined) throw new Error('a call was allowed without a reservation');
    const { governor, clock } = context;
    const chain = own.group === undefined ? own.decision.chain : joinOwnChains(reservations);
    // Each reservation can only lower the output cap, so the last cap is the lowest.
    const cap = reservations.findLast(({ decision }) => decision.cap !== undefined)?.decision.cap;
    const cost = cap?.cost ?? request.cost;
    this.id = context.nextDecisionId();
    this.call = request.call.args === undefined ? request.call : { ...request.call, args: undefined };
    this.chain = chain;
    this.decided = {
      id: this.id,
      call: this.call,
      revision: governor.active.policies.revision,
      denial: undefined,
      charged: { chain, cost },
      shadow: pending.shadow ?? limitShadowOf(pending),
      waited,
      decidingMs,
      outputCap: cap?.tokens,
      modelChange,
      budgetNote: pending.budgetNote,
    };
    this.#context = context;
    for (const { decision, group, request: reserved } of reservations.filter(isCharged))
      this.#reservations.push({
        id: decision.reservation,
        group,
        chain: decision.chain,
        call: reserved.call.args === undefined ? reserved.call : this.call,
        // Use the call's final cost, because a payer's limit may have lowered the output cap after this reservation was
        // made. If the call can run several models, each reservation keeps its own cost.
        cost: own.group === undefined ? cost : (decision.cap ?? reserved).cost,
        rules: decision.chain.rules,
      });
    this.#provisional = reservations
      .filter((each) => !isCharged(each))
      .map(({ decision }) => decision.reservation);
    this.#onEnd = onEnd;
    this.#pricing = { metering: request.metering, gap: request.costGap, chain };
    this.#isCoveredByPlan = pending.isCoveredByPlan;
    this.#allowedAtMs = clock.nowMs();
    // Observe only the requested model, because the response says nothing about the health of models that did not run.
    const watchedChain =
      own.group === undefined ? chain : joinOwnChains(reservations.filter(countsRequestedModel));
    this.watched = governor.adaptive.watch(this.call, watchedChain, cost, this.#allowedAtMs);
  }

  /** Whether the call's limits differ by model. If so, settlement depends on which models the response reports. */
  get isChargedByModel(): boolean {
    return this.#reservations.some((each) => !countsRequestedModel(each));
  }

  /** Whether any enforced token or dollar limit has `reserve: Strict`. This includes the limits of payers. */
  get isReservedStrictly(): boolean {
    return this.#reservations.some(({ chain }) =>
      (chain.whole ?? chain).rules.some(
        ({ shadow, reserve, unit }) => !shadow && reserve === 'Strict' && METERED_UNITS.has(unit),
      ),
    );
  }

  /** Whether any budget could end the call while it runs. */
  get mayOverrun(): boolean {
    return this.#reservations.some(({ rules }) => rules.some(boundsRunningCalls));
  }

  /** Whether the call counts in an enforced concurrency limit. */
  get hasSlots(): boolean {
    return this.#hasSlotIn(() => true);
  }

  /** Whether other processes share one of those limits. */
  get hasSharedSlots(): boolean {
    return this.#hasSlotIn(({ shared, isMachineWide }) => shared || isMachineWide === true);
  }

  #hasSlotIn(matches: (rule: LimitRule) => boolean): boolean {
    return this.#reservations.some(({ chain }) =>
      (chain.whole ?? chain).rules.some(
        (rule) => !rule.shadow && rule.unit === 'Concurrency' && matches(rule),
      ),
    );
  }

  /** The time since the call was allowed. */
  get ranMs(): number {
    return this.#context.clock.nowMs() - this.#allowedAtMs;
  }

  /** Records the decision, at most once. Call it after the call is sent, so that recording adds no latency. */
  record(): void {
    if (this.#isRecorded) return;
    this.#isRecorded = true;
    this.#context.observer.decided(this.decided);
  }

  /**
   * Reports the usage so far and renews the reservation. `toReserve` is the amount to reserve under limits that use
   * learned estimates.
   */
  reportProgress(usedSoFar: CostVector, toReserve?: CostVector): void {
    const { governor } = this.#context;
    for (const each of this.#reservations) {
      // Charge only the requested model for now, because whether another model ran is known only at the end of the
      // response.
      if (countsRequestedModel(each)) governor.reportProgress(each.id, usedSoFar, toReserve);
      else governor.reportProgress(each.id, UNSENT);
    }
    for (const id of this.#provisional) governor.reportProgress(id, UNSENT);
  }

  /** Renews the reservation without changing its amounts. */
  renew(): void {
    this.reportProgress(actualOf({ kind: 'counted' }));
  }

  /** Checks whether the call must end because it overruns a budget. */
  checkOverrun(running: RunningCall): void {
    this.#overruns ??= new OverrunWatch(this.#context, this.#reservations.filter(countsRequestedModel));
    this.#overruns.check(running);
  }

  /** Settles at the reserved amount after `ttlMs`, unless progress is reported or the reservation is renewed first. */
  expireAfter(ttlMs: number): void {
    for (const { id } of this.#reservations) this.#context.governor.renew(id, ttlMs);
    for (const id of this.#provisional) this.#context.governor.renew(id, ttlMs);
  }

  /**
   * Describes the call as a job that is settled later. Also raises its reservations to the estimate, so that at least
   * this much stays charged after a crash. See `ChargedCall.details`.
   */
  toChargedCall(details: unknown, progress?: CallProgress): ChargedCall {
    // If a Shadow limit would have denied the call, that limit has not charged it.
    const parts = this.#reservations.map((part) =>
      this.decided.shadow === undefined
        ? part
        : { ...part, rules: part.rules.filter(({ shadow }) => !shadow) },
    );
    const estimate = toEstimate(parts, progress);
    for (const { id } of this.#reservations)
      this.#context.governor.reportProgress(id, actualOf({ kind: 'counted' }), estimate);
    const { tenant, agent, user, userVerified, session, model, upstream, pod } = this.call;
    const keys = this.call.keys && toRecordedValues(this.call.keys);
    const caller = { tenant, agent, user, userVerified, session, model, upstream, pod, keys };
    return { decision: this.id, caller, estimate, charges: toCharges(parts), details };
  }

  /** Ends the call and charges the estimate from `toChargedCall`. The actual usage is reported when the job is settled. */
  defer(estimate: CostVector, status: number): void {
    this.settle({
      // Compute time is never corrected later, so keep the amount charged so far.
      actual: estimate.with(UNIT_INDEX.ComputeSeconds, Number.NaN),
      outcome: 'complete',
      status,
      failure: undefined,
      usage: undefined,
      spendMicros: undefined,
      estimated: true,
      estimateError: undefined,
      isUnseen: true,
      isDeferred: true,
    });
  }

  /** Ends the call. Call either this, `defer` or `abandon`, once. The call is recorded even if its reservation has expired. */
  settle(settlement: CallSettlement): void {
    this.record();
    this.#overruns?.close();
    const durationMs = this.ranMs;
    const ending = settlement.isUnseen ? 'left' : TARGET_ENDINGS[settlement.outcome];
    this.watched?.end(ending, settlement.actual, this.#allowedAtMs + durationMs);
    if (this.#keepsSlots) {
      this.#unreleased = settlement;
      // Only a positive compute time stops the charges for elapsed time.
      if (settlement.actual?.[UNIT_INDEX.ToolCalls])
        this.reportProgress(actualOf({ kind: 'ran', ranMs: Math.max(1, durationMs) }));
    } else this.#settleReservations(settlement);
    this.#onEnd?.(settlement);
    this.#context.observer.settled({
      ...settlement,
      ...toRecordedCost(settlement, this.#pricing),
      id: this.id,
      call: this.#isCoveredByPlan?.() === false ? { ...this.call, isSubscription: undefined } : this.call,
      chain: this.chain,
      durationMs,
    });
  }

  /** Makes `settle` charge and record the call, but leave its slots and refunds to `releaseSlots`. */
  keepSlots(): void {
    this.#keepsSlots = true;
  }

  /** Ends the effect of `keepSlots`. It may be called before or after `settle`, and more than once. */
  releaseSlots(): void {
    const settlement = this.#unreleased;
    this.#keepsSlots = false;
    this.#unreleased = undefined;
    if (settlement !== undefined) this.#settleReservations(settlement);
  }

  #settleReservations(settlement: CallSettlement): void {
    this.#refundProvisional();
    for (const { id, group } of this.#reservations)
      this.#context.governor.settle(
        id,
        group ? actualOfGroup(group, settlement.actual, settlement.byModel) : settlement.actual,
      );
  }

  #refundProvisional(): void {
    for (const id of this.#provisional) this.#context.governor.settle(id, UNSENT);
  }

  /**
   * Ends a call without charging it. Use this if the call was never made, and the caller never learned that it was
   * allowed.
   */
  abandon(): void {
    this.watched?.end('left', undefined, this.#context.clock.nowMs());
    for (const { id } of this.#reservations) this.#context.governor.settle(id, UNSENT);
    this.#refundProvisional();
    this.#onEnd?.('abandoned');
    this.#context.observer.abandoned(this.decided);
  }
}

function isCharged({ request }: PendingCall['reservations'][number]): boolean {
  return request.isProvisional !== true;
}

function countsRequestedModel({ group }: { readonly group: ModelGroup | undefined }): boolean {
  return group === undefined || hasRequestedModel(group);
}

/** Merges the buckets of these reservations into one chain, excluding the buckets of payers. */
function joinOwnChains(reservations: PendingCall['reservations']): Chain {
  const chains = reservations
    .filter(({ request }) => request.call.payerRules === undefined)
    .map(({ decision }) => decision.chain);
  return createChain(
    chains.flatMap(({ rules }) => rules),
    chains.flatMap(({ rows: slots }) => [...slots]),
  );
}

/** Returns the denial that Shadow limits would have caused, if any. The call must already have its reservations. */
export function limitShadowOf({ reservations }: PendingCall): Denial | undefined {
  return reservations.find(({ decision }) => decision.shadow !== undefined)?.decision.shadow;
}
