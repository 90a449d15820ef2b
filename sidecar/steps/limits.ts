// The steps that reserve each call's cost. The cost is reserved first under the agent's own limits, and then under the
// limits of each payer. A payer is an agent that delegated work to this one. A call keeps its reservations while the
// next call waits for a limit.

import { UNIT_INDEX } from '../../core/call/unit.ts';
import type { DecideRequest } from '../../core/chain/decide-request.ts';
import type { FinalDecision } from '../../core/decide/decision.ts';
import { type ModelGroup, toGroupDenial } from '../../core/decide/model-groups.ts';
import { lowerOutput } from '../../core/decide/output-cap.ts';
import { toPayerCall, toPayerDenial } from '../../core/decide/payer-call.ts';
import { UNSENT } from '../../core/decide/settlement.ts';
import type { Denial } from '../../core/denial/denial.ts';
import {
  type AdmissionStep,
  type CallEnd,
  type Objection,
  type OpenAdmission,
  onCallEnd,
  type PendingCall,
  type Retained,
  type StepRun,
} from '../call/admission-step.ts';
import type { CallRequest } from '../call/call-request.ts';
import type { UndoMatch } from '../call/counted-calls.ts';
import type { Governor } from '../call/governor.ts';
import { addWaits } from '../call/waited.ts';
import type { Hold } from '../call/waiting-calls.ts';
import { nextGroupRequest, reservedBuckets } from './other-models.ts';

export function ownLimits(governor: Governor): AdmissionStep {
  return { begin: (admission) => new OwnReservationRun(governor, admission) };
}

/** Creates the step for payers' limits. No bucket is charged twice for one call. */
export function payerLimits(governor: Governor): AdmissionStep {
  const isDelegated = ({ request }: PendingCall): boolean => request.call.delegation !== undefined;
  return {
    begin: (admission) =>
      admission.calls.some(isDelegated) ? new PayerReservationRun(governor, admission) : undefined,
  };
}

/** Makes reservations one at a time, until a call is held or denied. */
abstract class ReservationRun implements StepRun {
  protected readonly governor: Governor;
  protected readonly admission: OpenAdmission;
  #held: { readonly call: PendingCall; readonly hold: Hold; readonly generation: number } | undefined;
  /** The denial that ended a hold, kept until the next pass consumes it. */
  #denied: Objection | undefined;

  constructor(governor: Governor, admission: OpenAdmission) {
    this.governor = governor;
    this.admission = admission;
  }

  /** Returns the request for the call's next reservation, or undefined if the call needs no more. */
  protected abstract next(call: PendingCall): CallRequest | undefined;

  judge(): Objection | undefined {
    const { generation } = this.governor.active.policies;
    const { calls } = this.admission;
    // The governor applies new limits to held calls, but not to calls that it has already allowed.
    for (const { reservations } of calls)
      if ((reservations[0]?.generation ?? generation) !== generation) return { kind: 'changed' };
    if (this.#waitsForRemovedLimit()) return { kind: 'changed' };
    for (const call of calls) this.#reserveAll(call);
    const denied = this.#denied;
    this.#denied = undefined;
    return this.#held === undefined ? denied : { kind: 'wait', call: this.#held.call, waitsFor: 'limit' };
  }

  cancel(): void {
    const held = this.#held;
    this.#held = undefined;
    this.#denied = undefined;
    if (held !== undefined) held.call.waited = addWaits(held.call.waited, held.hold.giveUp());
  }

  /**
   * Whether the call is waiting on a limit whose selector no longer matches this sidecar. The owner cannot see labels,
   * so it would keep holding the call.
   */
  #waitsForRemovedLimit(): boolean {
    const { generation, rules } = this.governor.active.policies;
    if (this.#held === undefined || this.#held.generation === generation) return false;
    return [...this.#held.hold.sharedRules].some((id) => !rules.some((rule) => rule.id === id));
  }

  #reserveAll(call: PendingCall): void {
    while (this.#held === undefined && this.#denied === undefined) {
      const next = this.next(call);
      if (next === undefined) return;
      const request = this.#toDecideRequest(next, call);
      const decision = this.governor.decide(request, (later, waited) => {
        this.#held = undefined;
        call.waited = addWaits(call.waited, waited);
        this.#take(call, request, next.group, later);
        this.admission.wake();
      });
      if ('kind' in decision) this.#take(call, request, next.group, decision);
      else this.#held = { call, hold: decision, generation: this.governor.active.policies.generation };
    }
  }

  #toDecideRequest(request: CallRequest, { caller }: PendingCall): DecideRequest {
    const hold = this.admission.deadline.remaining(request.hold);
    return { ...request, hold, callerHash: () => caller.number() };
  }

  #take(
    call: PendingCall,
    request: DecideRequest,
    group: ModelGroup | undefined,
    decision: FinalDecision,
  ): void {
    if (decision.kind === 'allow') {
      const { generation } = this.governor.active.policies;
      call.reservations.push({ decision, request, generation, group });
      this.governor.markIfForwarded(call.request.call, decision);
      return;
    }
    const own = group === undefined ? decision.denial : toGroupDenial(decision.denial, group);
    const denial = request.call.payerRules === undefined ? own : toPayerDenial(own);
    this.#denied = { kind: 'deny', call, denial, deniedAs: request.call };
  }
}

/**
 * Reserves under the agent's own limits. A tool call that was counted in a model's response is not counted again when
 * the agent makes it.
 */
class OwnReservationRun extends ReservationRun {
  /**
   * Tracks the calls that matched a tool call already counted in a model's response. Each maps to a function that
   * undoes the match. Most requests have none.
   */
  #matches: Map<PendingCall, UndoMatch> | undefined;

  protected next(call: PendingCall): CallRequest | undefined {
    const { request } = call;
    const ofGroup = request.otherModels && nextGroupRequest(this.governor, call);
    if (ofGroup !== undefined) return ofGroup;
    if (call.reservations.length > 0) return nextProvisional(this.governor, call);
    // If this call was denied or held earlier, it may still be matched to an already counted tool call. Undo that match
    // first.
    this.#removeMatch(call)?.();
    const { countedCalls } = this.governor;
    // An agent may add parameters to the query, and their values are strings, so such a call also matches by name.
    const match =
      countedCalls.consume(request.call) ??
      (request.target?.includes('?') ? countedCalls.consumeByName(request.call) : undefined);
    if (match === undefined) return request;
    this.#matches ??= new Map();
    this.#matches.set(call, match.undo);
    return { ...request, countedBy: match.rules };
  }

  /** Releases the calls' reservations, including those of payers. */
  release(kept: Retained): void {
    if (kept === 'reservations') return;
    for (const call of this.admission.calls) {
      this.#removeMatch(call)?.();
      for (const { decision } of call.reservations.splice(0))
        this.governor.settle(decision.reservation, UNSENT);
    }
  }

  decided(denial: Denial | undefined): void {
    if (denial !== undefined) return;
    for (const call of this.admission.calls) {
      const own = call.reservations[0]?.decision.chain.rules ?? [];
      const outer = this.governor.outerChargesOf(call.request.call);
      const rules = outer.length === 0 ? own : [...own, ...outer.map(({ rule }) => rule)];
      const undo = this.#removeMatch(call) ?? this.governor.countedCalls.remember(call.request.call, rules);
      if (undo !== undefined) onCallEnd(call, undoUnlessRun(undo));
    }
  }

  #removeMatch(call: PendingCall): UndoMatch | undefined {
    const undo = this.#matches?.get(call);
    this.#matches?.delete(call);
    return undo;
  }
}

/** Returns the request for the rules that an outer sidecar charges but enforces less strictly, unless that is reserved. */
function nextProvisional(
  governor: Governor,
  { request, reservations }: PendingCall,
): CallRequest | undefined {
  const [charges, last] = [governor.outerChargesOf(request.call), reservations.at(-1)];
  if (charges.length === 0 || last === undefined || last.request.isProvisional) return undefined;
  const ids = charges.filter(({ isStricterHere }) => isStricterHere).map(({ rule }) => rule.id);
  if (ids.length === 0) return undefined;
  const { cost, output } = lowerOutput(request, last.decision.cap?.tokens ?? Infinity);
  const countedBy = governor.views.rules.map(({ id }) => id).filter((id) => !ids.includes(id));
  // The governor leaves nothing to an outer sidecar for a call that is not forwarded.
  const call = { ...request.call, forwarded: undefined };
  return { ...request, call, cost, output, countedBy, isProvisional: true };
}

function undoUnlessRun(undo: UndoMatch): (end: CallEnd) => void {
  return (end) => {
    if (end === 'abandoned' || end.actual?.[UNIT_INDEX.ToolCalls] === 0) undo();
  };
}

class PayerReservationRun extends ReservationRun {
  protected next(pending: PendingCall): CallRequest | undefined {
    const { request, reservations } = pending;
    if (request.otherModels !== undefined) return nextGroupOfPayers(this.governor, pending);
    const payer = request.call.delegation?.payers[reservations.length - 1];
    const last = reservations.at(-1);
    if (payer === undefined || last === undefined) return undefined;
    const call = toPayerCall(
      request.call,
      payer,
      this.governor.active.policies.rules,
      reservedBuckets(pending),
    );
    const { cost, output, countedBy } = lowerOutput(last.request, last.decision.cap?.tokens ?? Infinity);
    return { ...request, call, cost, output, countedBy };
  }
}

function nextGroupOfPayers(governor: Governor, pending: PendingCall): CallRequest | undefined {
  const { rules } = governor.active.policies;
  const reserved = reservedBuckets(pending);
  for (const payer of pending.request.call.delegation?.payers ?? []) {
    const next = nextGroupRequest(governor, pending, (call) => toPayerCall(call, payer, rules, reserved));
    if (next !== undefined) return next;
  }
  return undefined;
}
