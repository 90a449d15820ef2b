// Decides one call under rules that may ask a person. The person is asked about the tool before any limit is checked,
// and about a budget after it has denied the call.

import type { ApprovalVerdict, Question } from '../../../core/approval/approval.ts';
import {
  type ApprovalRequirement,
  denyRejected,
  denyUnasked,
  denyUnseen,
  denyWaiting,
} from '../../../core/approval/approval-denials.ts';
import type { ApprovalRule } from '../../../core/approval/approval-rules.ts';
import { toBudgetQuestion } from '../../../core/approval/budget-question.ts';
import type { Call } from '../../../core/call/call.ts';
import type { FinalDecision } from '../../../core/decide/decision.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { GatedDecision, GatedRequest } from '../../call/approval-port.ts';
import type { CountedCalls } from '../../call/counted-calls.ts';
import type { Governor } from '../../call/governor.ts';
import { AT_ONCE, type HoldCause, type Waited } from '../../call/waited.ts';
import type { Hold } from '../../call/waiting-calls.ts';
import { toCallQuestion } from './call-question.ts';
import type { ParkedCall, ParkedCalls } from './parked-calls.ts';

export type Gate = {
  readonly governor: Governor;
  readonly clock: Clock;
  readonly parked: ParkedCalls;
  /** Tool calls that a person approved in a model's response, and that the agent may still make. */
  readonly allowedCalls: CountedCalls;
  ruleOf(call: Call): ApprovalRule | undefined;
};

/** The wait for an unknown client that announces no deadline. All tested clients wait at least this long. */
const USUAL_PATIENCE_MS = 20_000;

/**
 * How often a budget is retried. It may get room without an approval: by a new period, a policy change or an extra
 * amount.
 */
const RETRY_MS = 1_000;

const FULL: ApprovalVerdict = { kind: 'full', id: '', by: '' };

type Parking = {
  readonly asker: ApprovalRequirement;
  /** The denial of the budget that the call waits for. Undefined for a tool approval. */
  readonly denial: Denial | undefined;
  readonly sinceMs: number;
  /** When the period of that budget ends, by the wall clock. */
  readonly endMs: number | undefined;
  leave(): void;
};

/** How long a call waits for a person. */
export function longestWaitMs({ maxHoldMs, personWaitMs }: GatedRequest): number {
  return personWaitMs ?? Math.min(maxHoldMs, USUAL_PATIENCE_MS);
}

export class GatedCall implements Hold, ParkedCall {
  readonly #gate: Gate;
  readonly #request: GatedRequest;
  readonly #sinceMs: number;
  /** Undefined once the call is decided or given up. */
  #decided: ((decision: GatedDecision, waited: Waited) => void) | undefined;
  #hold: Hold | undefined;
  #parking: Parking | undefined;
  /** The latest verdict of the approval keeper. */
  #verdict: ApprovalVerdict | undefined;
  /** Even a call that may not be held waits until the first lookup at the keeper has returned or failed. */
  #hasKeeperResult = false;
  #wasParked = false;
  /** Returns the tool approval to the keeper. Undefined unless this call holds one. */
  #giveBack: (() => void) | undefined;
  #allowedBy: HoldCause | undefined;
  #shadow: Denial | undefined;

  constructor(gate: Gate, request: GatedRequest) {
    this.#gate = gate;
    this.#request = request;
    this.#sinceMs = gate.clock.nowMs();
  }

  /** Has the contract of `Governor.decide`. Call it once. */
  start(decided: (decision: GatedDecision, waited: Waited) => void): GatedDecision | Hold {
    let atOnce: GatedDecision | undefined;
    this.#decided = (decision) => {
      atOnce = decision;
    };
    this.#advance();
    if (atOnce !== undefined) return atOnce;
    this.#decided = decided;
    return this;
  }

  giveUp(): Waited | undefined {
    if (this.#decided === undefined) return undefined;
    this.#decided = undefined;
    const waited = this.#hold?.giveUp() ?? AT_ONCE;
    this.#unpark();
    this.#giveBack?.();
    return this.#toWaited(waited);
  }

  recheck(): void {
    const parking = this.#parking;
    if (parking === undefined) return;
    const stopped = this.#gate.governor.stops.denialOf(this.#request.call);
    if (stopped !== undefined) this.#deny(stopped);
    else if (this.#hasKeeperResult && this.#waitedMs >= longestWaitMs(this.#request))
      this.#deny(denyWaiting(parking.asker, this.#verdict));
    else if (this.#mayPass(parking)) this.#advance();
  }

  receive(verdict: ApprovalVerdict | undefined, giveBack?: () => void): void {
    this.#hasKeeperResult = true;
    if (this.#parking === undefined || verdict === undefined) return;
    const { asker, denial } = this.#parking;
    const { policy } = asker;
    this.#verdict = verdict;
    if (verdict.kind === 'yes') {
      this.#giveBack ??= giveBack;
      this.#allowedBy = { policy, detail: `allowed by ${verdict.by} in the approval request ${verdict.id}` };
      this.#advance();
    } else if (verdict.kind === 'no') this.#deny(denyRejected(policy, verdict.id, denial));
    else if (verdict.kind === 'full' || this.#waitedMs >= longestWaitMs(this.#request))
      this.#deny(denyWaiting(asker, verdict));
  }

  get #waitedMs(): number {
    return this.#gate.clock.nowMs() - this.#sinceMs;
  }

  /** Whether the call should be decided again although its request has no answer. */
  #mayPass({ denial, sinceMs, endMs = Number.POSITIVE_INFINITY }: Parking): boolean {
    const { clock } = this.#gate;
    if (denial === undefined) return this.#gate.ruleOf(this.#request.call)?.isShadow !== false;
    return clock.nowMs() - sinceMs >= RETRY_MS || clock.wallMs() >= endMs;
  }

  #advance(): void {
    this.#unpark();
    const rule = this.#giveBack === undefined ? this.#gate.ruleOf(this.#request.call) : undefined;
    if (rule?.isShadow) this.#shadow = denyUnasked(rule.policy);
    if (rule === undefined || rule.isShadow || this.#takeEarlierYes(rule)) this.#decideLimits();
    else this.#requestApproval(rule);
  }

  /** Requests approval, unless the call would be denied even with it. */
  #requestApproval(rule: ApprovalRule): void {
    const { call, target } = this.#request;
    const preview = this.#gate.governor.check(this.#request);
    if (preview.kind === 'deny' && ['FORBIDDEN', 'TOO_LARGE'].includes(preview.denial.class)) {
      this.#deny(preview.denial);
      return;
    }
    const question = toCallQuestion(call, target, rule);
    if (question === undefined) this.#deny(denyUnseen(rule.policy));
    else this.#park(question, { policy: rule.policy, violations: [] }, undefined);
  }

  /**
   * Uses an approval given in a model's response. It covers only those arguments, so not a call with a query or without
   * arguments.
   */
  #takeEarlierYes({ policy }: ApprovalRule): boolean {
    const { call, target } = this.#request;
    const match =
      call.args === undefined || target?.includes('?') ? undefined : this.#gate.allowedCalls.take(call);
    const [detail] = match?.rules ?? [];
    if (detail === undefined) {
      match?.undo();
      return false;
    }
    this.#giveBack = match?.undo;
    this.#allowedBy = { policy, detail };
    return true;
  }

  #decideLimits(): void {
    const { maxHoldMs, patienceMs, personWaitMs = 0 } = this.#request;
    const less = (ms: number): number =>
      Math.max(0, Math.min(ms, Math.max(ms, personWaitMs) - this.#waitedMs));
    const request = this.#wasParked
      ? { ...this.#request, maxHoldMs: less(maxHoldMs), patienceMs: patienceMs && less(patienceMs) }
      : this.#request;
    const decision = this.#gate.governor.decide(request, (later, waited) => this.#limited(later, waited));
    if ('kind' in decision) this.#limited(decision, AT_ONCE);
    else this.#hold = decision;
  }

  #limited(decision: FinalDecision, waited: Waited): void {
    this.#hold = undefined;
    if (decision.kind === 'allow') {
      const giveBack = this.#keepYes();
      this.#finish({ ...decision, shadow: decision.shadow ?? this.#shadow, giveBack }, waited);
      return;
    }
    const { denial } = decision;
    const { governor, clock } = this.#gate;
    const question = toBudgetQuestion(governor.rules, this.#request.call, denial, clock.wallMs());
    const [binding] = denial.violations;
    // No approval is requested while a cheaper model may fit.
    if (question === undefined || binding === undefined || this.#request.review?.hasOtherFor(denial))
      this.#deny(denial, waited);
    else this.#park(question, { policy: binding.policy, violations: [binding] }, denial);
  }

  /**
   * Remembers the approval of a model's tool call, so that the agent's call needs no second one. Returns a function
   * that undoes the use of the approval.
   */
  #keepYes(): (() => void) | undefined {
    const giveBack = this.#giveBack;
    if (giveBack === undefined) return undefined;
    const id = this.#allowedBy?.detail ?? '';
    const forget = this.#gate.allowedCalls.remember(this.#request.call, [{ id, per: ['user'] }]);
    return () => {
      forget?.();
      giveBack();
    };
  }

  #park(question: Question, asker: ApprovalRequirement, denial: Denial | undefined): void {
    const leave = this.#gate.parked.park(question, this);
    this.#wasParked = true;
    if (leave === undefined) this.#deny(denyWaiting(asker, FULL));
    else
      this.#parking = {
        asker,
        denial,
        leave,
        sinceMs: this.#gate.clock.nowMs(),
        endMs: question.budget?.endMs,
      };
  }

  #unpark(): void {
    this.#parking?.leave();
    this.#parking = undefined;
  }

  #deny(denial: Denial, waited = AT_ONCE): void {
    this.#unpark();
    this.#giveBack?.();
    this.#finish({ kind: 'deny', denial }, waited);
  }

  #finish(decision: GatedDecision, waited: Waited): void {
    const decided = this.#decided;
    this.#decided = undefined;
    decided?.(decision, this.#toWaited(waited));
  }

  #toWaited(waited: Waited): Waited {
    const heldFor = this.#allowedBy;
    const heldMs = this.#wasParked ? Math.max(1, this.#waitedMs - waited.askedMs) : waited.heldMs;
    return { ...waited, heldMs, ...(heldFor && { heldFor }) };
  }
}
