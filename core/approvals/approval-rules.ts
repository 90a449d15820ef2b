// Which tool calls need a person's approval.

import type { Call } from '../call/call.ts';
import type { PolicyName } from '../denial/denial.ts';
import { coversTool } from '../policy/agent-tools.ts';
import { policyOf, type ToolRule } from '../policy/plan.ts';
import { toCondition } from '../policy/restriction.ts';

/** One entry of `requireApproval`. */
export type ApprovalRule = Pick<ToolRule, 'uncountedToolCalls'> & {
  readonly policy: PolicyName;
  readonly when: string | undefined;
  readonly isShadow: boolean;
  /** Whether the call needs approval. A condition that cannot be evaluated counts as true. */
  appliesTo(call: Call): boolean;
};

/**
 * Returns the approval rules of these policies. Enforced rules come first, so that the caller can use the first match.
 */
export function approvalRulesOf(tools: readonly ToolRule[]): ApprovalRule[] {
  return tools
    .toSorted((a, b) => Number(a.shadow) - Number(b.shadow))
    .flatMap((rule) =>
      (rule.requireApproval ?? []).map(({ tools: globs, when }) => {
        const condition = when === undefined ? () => true : toCondition(when);
        const appliesTo = (call: Call): boolean =>
          coversTool(globs, rule.agentTools, call) && condition(call);
        return {
          policy: policyOf(rule),
          when,
          isShadow: rule.shadow,
          uncountedToolCalls: rule.uncountedToolCalls,
          appliesTo,
        };
      }),
    );
}
