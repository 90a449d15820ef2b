// Counts the calls of a simulation that would have needed a person's approval.

import { type ApprovalRule, approvalRulesOf } from '../approvals/approval-rules.ts';
import type { Call } from '../call/call.ts';
import { policyLabel } from '../denial/denial.ts';
import { type LimitScope, planPolicySet } from '../policy/plan.ts';
import type { Policy } from '../policy/policy.ts';
import { EVERYTHING } from '../policy/value/selector.ts';
import { appliesIn, NO_LABELS, toJudged, unloggedIn } from './simulation-plan.ts';

/** Maximum number of rows. The calls of further tools still count in the total. */
const MAX_ROWS = 1_024;

export type ApprovalCount = { readonly policy: string; readonly tool: string; readonly calls: number };

export class ApprovalCounts {
  readonly #rules: readonly { readonly policy: Policy; readonly rule: ApprovalRule }[];
  readonly #reach: LimitScope;
  readonly #rows = new Map<string, ApprovalCount>();
  #total = 0;

  /** Rules whose condition needs something that logs lack are skipped. */
  constructor(policies: readonly Policy[], reach: LimitScope) {
    this.#reach = reach;
    this.#rules = policies.flatMap((written) => {
      const policy = toJudged(written);
      const requireApproval = written.requireApproval?.filter(({ when }) => unloggedIn(when) === undefined);
      const { tools } = planPolicySet(
        [{ ...policy, requireApproval, namespaceSelector: EVERYTHING }],
        NO_LABELS,
        1,
      );
      return approvalRulesOf(tools).map((rule) => ({ policy, rule }));
    });
  }

  get total(): number {
    return this.#total;
  }

  /** One row for each policy and tool, with the most calls first. */
  get rows(): ApprovalCount[] {
    return [...this.#rows.values()].sort((a, b) => b.calls - a.calls);
  }

  /** Call for each call that the simulation allows. It counts for the first policy that requires approval. */
  add(call: Call): void {
    const found = this.#rules.find(
      ({ policy, rule }) => rule.appliesTo(call) && appliesIn(policy, call.tenant, this.#reach),
    );
    if (found === undefined) return;
    this.#total += 1;
    const policy = policyLabel(found.policy);
    const key = `${policy}\n${call.tool}`;
    const calls = this.#rows.get(key)?.calls ?? 0;
    if (calls > 0 || this.#rows.size < MAX_ROWS)
      this.#rows.set(key, { policy, tool: call.tool, calls: calls + 1 });
  }
}
