// The gate that calls pass before the governor while any policy may ask a person for approval.

import type { Question } from '../../../core/approval/approval.ts';
import { denyUnseen } from '../../../core/approval/approval-denials.ts';
import { type ApprovalRule, approvalRulesOf } from '../../../core/approval/approval-rules.ts';
import type { Call } from '../../../core/call/call.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import type { Preview } from '../../../core/decide/decision.ts';
import type { PolicySet } from '../../../core/policy/plan.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { ApprovalService } from '../../../wire/approvals/approval-keeper.ts';
import type { ApprovalPort, GatedDecision, GatedRequest } from '../../call/approval-port.ts';
import { CountedCalls } from '../../call/counted-calls.ts';
import type { Governor } from '../../call/governor.ts';
import type { Waited } from '../../call/waited.ts';
import type { Hold } from '../../call/waiting-calls.ts';
import { toCallQuestion } from './call-question.ts';
import { type Gate, GatedCall, longestWaitMs } from './gated-call.ts';
import { ParkedCalls } from './parked-calls.ts';

export type GateParts = {
  readonly governor: Governor;
  readonly clock: Clock;
  readonly desk: ApprovalService;
  /** Called once for each open approval request that a call here waits for. */
  opened(question: Question, id: string): void;
};

export class ApprovalGate implements Gate, ApprovalPort {
  readonly governor: Governor;
  readonly clock: Clock;
  readonly parked: ParkedCalls;
  readonly allowedCalls: CountedCalls;
  #asksForBudgets = false;
  #rules: readonly ApprovalRule[] = [];

  constructor({ governor, clock, desk, opened }: GateParts) {
    this.governor = governor;
    this.clock = clock;
    this.parked = new ParkedCalls(desk, opened);
    this.allowedCalls = new CountedCalls(clock);
  }

  get isOn(): boolean {
    return this.#rules.length > 0 || this.#asksForBudgets;
  }

  /** Applies new policies, also to parked calls. */
  apply({ rules, tools }: PolicySet): void {
    this.#rules = approvalRulesOf(tools);
    this.#asksForBudgets = rules.some(({ needsApproval, shadow }) => needsApproval && !shadow);
  }

  ruleOf(call: Call): ApprovalRule | undefined {
    return this.#rules.find((rule) => rule.holdsFor(call));
  }

  decide(
    request: GatedRequest,
    decided: (decision: GatedDecision, waited: Waited) => void,
  ): GatedDecision | Hold {
    return new GatedCall(this, request).start(decided);
  }

  check(request: DecideRequest): Preview {
    const preview = this.governor.check(request);
    const rule = this.ruleOf(request.call);
    if (preview.kind === 'deny' || rule === undefined || rule.isShadow) return preview;
    const { chain } = preview;
    return toCallQuestion(request.call, undefined, rule) === undefined
      ? { kind: 'deny', chain, denial: denyUnseen(rule.policy) }
      : { kind: 'hold', chain, waitMs: longestWaitMs(request) };
  }
}
