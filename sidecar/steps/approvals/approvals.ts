// The step that requests human approval. Approval for a tool call is requested before any limit is checked. Approval
// for more budget is requested after the budget has denied a call.
//
// Invariant: a call owns an approval only during the pass that allows the call, or during a lookup before that pass. If
// the call is held for any other reason, it releases the approval so that the approval can still be withdrawn. It
// reclaims the approval once it has its reservations.
//
// There is one exception. The call keeps the approval while an identical call in the same request is awaiting approval,
// because that call would otherwise claim it.

import type { ApprovalVerdict, Question } from '../../../core/approvals/approval.ts';
import {
  type ApprovalRequirement,
  denyDeferred,
  denyRejected,
  denyRenamed,
  denyUnasked,
  denyUnseen,
  denyUsed,
  denyWaiting,
  denyWithoutApprover,
} from '../../../core/approvals/approval-denials.ts';
import type { ApprovalRule } from '../../../core/approvals/approval-rules.ts';
import { toBudgetQuestion } from '../../../core/approvals/budget-question.ts';
import { isCut } from '../../../core/approvals/shown-call.ts';
import type { Call } from '../../../core/call/call.ts';
import { denyRepeatedApproval, isUncounted } from '../../../core/decide/uncounted-calls.ts';
import { type Denial, type PolicyName, policyLabel } from '../../../core/denial/denial.ts';
import type { Mode } from '../../../core/policy/policy.ts';
import { subjectOf } from '../../../lib/admin/approval-keeper.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import {
  type AdmissionStep,
  type DenyObjection,
  type Objection,
  type OpenAdmission,
  onCallEnd,
  type PendingCall,
  type StepRun,
} from '../../call/admission-step.ts';
import { limitShadowOf } from '../../call/allowed-call.ts';
import type { CallRequest } from '../../call/call-request.ts';
import { longestApprovalWaitMs } from '../../call/deadline.ts';
import { randomJitter } from '../../call/denials.ts';
import type { Governor } from '../../call/governor.ts';
import { showWholeCallOf, toCallQuestion } from './call-question.ts';
import { DeferredCalls, passesToTool, toPassing, toResumed } from './deferred-calls.ts';
import type { ParkedCalls } from './parked-calls.ts';
import { ResponseApprovals } from './response-approvals.ts';

/** How often an exhausted budget is retried. A new period, a policy change or a top-up may free capacity. */
const RETRY_MS = 1_000;

/** How long a deferred call repeats a failed lookup. Its claim may have taken the approval, which only it can then get. */
const MAX_LOOKUP_MS = 10_000;

type ApprovalParts = {
  readonly governor: Governor;
  readonly clock: Clock;
  readonly parked: ParkedCalls | undefined;
  /**
   * Tool calls that a person approved when they appeared in a model's response. The agent may still make these calls
   * without a second approval.
   */
  readonly approvedInResponses: ResponseApprovals;
  readonly deferred: DeferredCalls;
};

/** The approval request that an admission is waiting for. */
type PendingApproval = {
  readonly call: PendingCall;
  readonly subject: string;
  /**
   * The lookup result; undefined until the first lookup completes. Even a call that cannot be held waits for that
   * lookup.
   */
  reply: { readonly verdict: ApprovalVerdict | undefined } | undefined;
  leave: (() => void) | undefined;
};

/** Without `parked`, nobody can give a verdict, so a call that needs one is denied at once. */
export function approvals(
  governor: Governor,
  clock: Clock,
  parked: ParkedCalls | undefined,
  {
    toolServers = [],
    log,
  }: { readonly toolServers?: readonly string[] | undefined; readonly log?: Log | undefined } = {},
): AdmissionStep {
  const parts = {
    governor,
    clock,
    parked,
    approvedInResponses: new ResponseApprovals(clock, toolServers),
    deferred: new DeferredCalls(clock, log),
  };
  return {
    begin: (admission) => {
      const { policies } = governor.active;
      return policies.approvals.length > 0 || policies.hasBudgetApprovals
        ? new ApprovalRun(parts, admission)
        : undefined;
    },
    preview: (request, later) => {
      const rule = ruleOf(governor, request.call);
      if (later.kind === 'deny' || rule === undefined || rule.isShadow) return later;
      const { chain } = later;
      const denial = denyRepeated(governor, request.call, 'Enforce');
      if (denial !== undefined) return { kind: 'deny', chain, denial };
      const rules = governor.active.policies.approvals;
      if (passesToTool(rules, request.call)) return later;
      return toCallQuestion({ call: request.call }, rule, rules) === undefined
        ? { kind: 'deny', chain, denial: denyUnseen(rule.policy) }
        : { kind: 'hold', chain, waitMs: longestApprovalWaitMs(request.hold) };
    },
  };
}

function ruleOf({ active }: Governor, call: Call): ApprovalRule | undefined {
  const { approvals: rules, messages } = active.policies;
  const first = rules.find((rule) => rule.appliesTo(call));
  if (first === undefined || first.isShadow || !messages?.size) return first;
  // One approval satisfies all rules, and its denial should have the text for end users.
  return (
    rules.find((rule) => !rule.isShadow && messages.has(policyLabel(rule.policy)) && rule.appliesTo(call)) ??
    first
  );
}

/** Denies a call that would need more than one approval. Any matching rule can do so, not only the first. */
function denyRepeated({ active }: Governor, call: Call, mode: Mode): Denial | undefined {
  const rule = active.policies.approvals.find(
    (each) => each.isShadow === (mode === 'Shadow') && isUncounted(call, each) && each.appliesTo(call),
  );
  return rule && denyRepeatedApproval(rule.policy);
}

class ApprovalRun implements StepRun {
  readonly #parts: ApprovalParts;
  readonly #admission: OpenAdmission;
  /** The approved calls. A call that currently owns its approval maps to a function that releases it. */
  readonly #approved = new Map<PendingCall, (() => void) | undefined>();
  /** The approval subject of each call that this step approved. */
  readonly #subjects = new WeakMap<PendingCall, string>();
  /** The calls that pass to their tool, each with its original request. */
  readonly #passing = new Map<PendingCall, CallRequest>();
  /** What the model's call has added to each deferred call. */
  readonly #ofModel = new WeakMap<PendingCall, Pick<Question, 'turn' | 'counted'>>();
  #pendingApproval: PendingApproval | undefined;

  constructor(parts: ApprovalParts, admission: OpenAdmission) {
    this.#parts = parts;
    this.#admission = admission;
  }

  judge(): Objection | undefined {
    // Check every call first, so that nobody is asked about a program that is withheld anyway.
    for (const call of this.#admission.calls) {
      const denial = denyRepeated(this.#parts.governor, call.request.call, 'Enforce');
      if (denial !== undefined) return { kind: 'deny', call, denial };
    }
    const passing = [...this.#passing.keys()];
    for (const call of this.#admission.calls) this.#defer(call);
    // A call that no longer passes may have reservations that count nothing.
    if (passing.some((call) => !this.#passing.has(call))) return { kind: 'changed' };
    return this.#requestApproval(this.#admission.calls.filter((call) => !this.#approved.has(call)));
  }

  /** Lets a call in a model's response pass, for as long as the rules defer its approval. */
  #defer(pending: PendingCall): void {
    const { approvals: rules, rules: limits } = this.#parts.governor.active.policies;
    const request = this.#passing.get(pending) ?? pending.request;
    if (passesToTool(rules, request.call)) {
      this.#passing.set(pending, request);
      pending.request = toPassing(request, rules, limits);
    } else if (this.#passing.delete(pending)) pending.request = request;
  }

  confirm(): Objection | undefined {
    return this.#requestApproval(
      this.#admission.calls.filter((call) => this.#approved.get(call) === undefined),
    );
  }

  review({ call, denial, deniedAs = call.request.call }: DenyObjection): Objection | undefined {
    const { governor, clock } = this.#parts;
    const { rules } = governor.active.policies;
    const question = toBudgetQuestion(rules, deniedAs, denial, clock.wallMs());
    const [binding] = denial.violations;
    if (question === undefined || binding === undefined) return undefined;
    return this.#waitFor(call, question, { policy: binding.policy, violations: [binding] }, denial);
  }

  cancel(): void {
    const pendingApproval = this.#pendingApproval;
    pendingApproval?.leave?.();
    if (pendingApproval !== undefined) pendingApproval.leave = undefined;
  }

  release(): void {
    const awaited = this.#pendingApproval?.leave && this.#pendingApproval.subject;
    for (const [call, giveBack] of this.#approved) {
      if (awaited !== undefined && this.#subjects.get(call) === awaited) continue;
      this.#approved.set(call, undefined);
      giveBack?.();
    }
  }

  decided(denial: Denial | undefined): void {
    this.cancel();
    this.#pendingApproval = undefined;
    if (denial === undefined) for (const call of this.#admission.calls) this.#rememberApproval(call);
    else this.release();
    if (denial === undefined)
      for (const request of this.#passing.values()) this.#parts.deferred.remember(request);
    this.#approved.clear();
    this.#passing.clear();
  }

  /**
   * Remembers that a tool call in a model's response was approved. The agent then needs no second approval when it
   * makes the call.
   */
  #rememberApproval(pending: PendingCall): void {
    const { call } = pending.request;
    const rule = ruleOf(this.#parts.governor, call);
    if (rule?.isShadow)
      pending.shadow ??=
        limitShadowOf(pending) ??
        denyRepeated(this.#parts.governor, call, 'Shadow') ??
        denyUnasked(rule.policy);
    const giveBack = this.#approved.get(pending);
    if (giveBack === undefined) return;
    if (this.#subjects.has(pending)) this.#parts.approvedInResponses.confirm(call);
    const forget = this.#parts.approvedInResponses.remember(call, pending.waited.heldFor?.detail ?? '');
    onCallEnd(pending, (end) => {
      // A caller's own report that the call did not run is not believed.
      if (end !== 'abandoned' && end.failure !== 'UPSTREAM_UNREACHABLE') return;
      forget?.();
      giveBack();
    });
  }

  /** Requests approval for the first call that needs it. No request is made if that call would be denied anyway. */
  #requestApproval(calls: readonly PendingCall[]): Objection | undefined {
    for (const call of calls) {
      const objection = this.#passing.has(call) ? undefined : this.#ask(call);
      if (objection !== undefined) return objection;
    }
    return undefined;
  }

  #ask(call: PendingCall): Objection | undefined {
    const { governor, deferred } = this.#parts;
    const { request } = call;
    const rules = governor.active.policies.approvals;
    const rule = ruleOf(governor, request.call);
    if (rule === undefined || rule.isShadow) {
      const renamed = deferred.findRenamed(request.call, rules);
      return renamed && { kind: 'deny', call, denial: denyRenamed(renamed.policy) };
    }
    if (this.#consumeResponseApproval(call, rule)) return undefined;
    const preview = governor.check(request);
    if (preview.kind === 'deny' && ['FORBIDDEN', 'TOO_LARGE'].includes(preview.denial.class))
      return { kind: 'deny', call, denial: preview.denial };
    const question = toCallQuestion(request, rule, rules);
    if (question === undefined) return { kind: 'deny', call, denial: denyUnseen(rule.policy) };
    const ofModel =
      question.isDeferred &&
      this.#ofModel.getOrInsertComputed(call, () => deferred.consume(request.call, governor.countedCalls));
    return this.#waitFor(call, { ...question, ...ofModel }, { policy: rule.policy, violations: [] });
  }

  /** Consumes an approval that was given for a tool call in a model's response. */
  #consumeResponseApproval(pending: PendingCall, { policy }: ApprovalRule): boolean {
    const match = this.#parts.approvedInResponses.consume(pending.request.call);
    if (match === undefined) return false;
    this.#approved.set(pending, match.undo);
    pending.waited = { ...pending.waited, heldFor: { policy, detail: match.detail } };
    return true;
  }

  /**
   * Waits for the verdict on an approval request. For a budget approval, `ofBudget` is the denial that triggered the
   * request.
   */
  #waitFor(
    call: PendingCall,
    question: Question,
    requirement: ApprovalRequirement,
    ofBudget?: Denial,
  ): Objection {
    const { parked } = this.#parts;
    if (parked === undefined)
      return { kind: 'deny', call, denial: ofBudget ?? denyWithoutApprover(requirement.policy) };
    const { reply } = this.#park(parked, call, question, requirement.policy);
    if (reply === undefined) return { kind: 'wait', call, waitsFor: 'lookup' };
    const { verdict } = reply;
    const { hold } = call.request;
    const maxApprovalWaitMs = Math.min(
      longestApprovalWaitMs(hold),
      question.isDeferred ? MAX_LOOKUP_MS : Infinity,
    );
    const leftMs = this.#admission.deadline.remainingForApproval({ ...hold, maxApprovalWaitMs });
    if (verdict?.kind === 'no')
      return { kind: 'deny', call, denial: denyRejected(requirement.policy, verdict, ofBudget) };
    if (verdict?.kind === 'used')
      return { kind: 'deny', call, denial: denyUsed(requirement.policy, verdict.id) };
    if (verdict?.kind === 'open' && question.isDeferred)
      return { kind: 'deny', call, denial: denyDeferred(requirement.policy, verdict.id) };
    if (verdict?.kind === 'full' || leftMs === 0)
      return { kind: 'deny', call, denial: denyWaiting(requirement, verdict, randomJitter()) };
    return { kind: 'wait', call, waitsFor: 'person', forMs: ofBudget ? Math.min(leftMs, RETRY_MS) : leftMs };
  }

  #park(parked: ParkedCalls, call: PendingCall, question: Question, policy: PolicyName): PendingApproval {
    const subject = subjectOf(question);
    const same =
      this.#pendingApproval?.call === call && this.#pendingApproval.subject === subject
        ? this.#pendingApproval
        : undefined;
    // A budget's approval request changes with the budget period.
    if (same === undefined || question.budget !== undefined) this.cancel();
    const pendingApproval: PendingApproval = same ?? { call, subject, reply: undefined, leave: undefined };
    this.#pendingApproval = pendingApproval;
    const toWholeCall = isCut(question.shown) ? () => showWholeCallOf(call.request) : undefined;
    pendingApproval.leave ??= parked.park({ question, toWholeCall }, (verdict, giveBack) => {
      // A verdict on a budget does not affect the tool's approval.
      if (question.budget === undefined && verdict?.kind !== 'yes') this.#approved.delete(call);
      if (verdict?.kind === 'yes')
        call.request = toResumed(call.request, verdict, this.#parts.governor.active.policies.rules);
      const isNew = this.#receive(pendingApproval, policy, verdict, giveBack);
      if (isNew || (question.isDeferred && verdict !== undefined)) this.#admission.wake();
    });
    return pendingApproval;
  }

  /** Records a verdict. Returns true if it is new. */
  #receive(
    pendingApproval: PendingApproval,
    policy: PolicyName,
    verdict: ApprovalVerdict | undefined,
    giveBack?: () => void,
  ): boolean {
    const { call, reply } = pendingApproval;
    pendingApproval.reply = { verdict: verdict ?? reply?.verdict };
    if (verdict?.kind !== 'yes')
      return reply === undefined || (verdict !== undefined && verdict.kind !== 'open');
    const detail = `allowed by ${verdict.by} in the approval request ${verdict.id}`;
    call.waited = { ...call.waited, heldFor: { policy, detail } };
    this.cancel();
    if (giveBack !== undefined) {
      this.#approved.set(call, giveBack);
      this.#subjects.set(call, pendingApproval.subject);
      this.#pendingApproval = undefined;
    }
    return true;
  }
}
