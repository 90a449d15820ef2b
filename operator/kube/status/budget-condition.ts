// The `BudgetExhausted` condition of a policy. The owners of its budgets supply the facts, so it is written together
// with `fullestLimit`, and not with the other conditions.

import { policyLabel } from '../../../core/denial/denial.ts';
import { isEnforcedBudget, spentPercentOf, USED_UP } from '../../../core/notices/budget-keys.ts';
import type { PageLimit } from '../../../core/page/page-source.ts';
import { policyOf } from '../../../core/policy/plan.ts';
import type { KeyStatus } from '../../../core/view/limit-status.ts';
import { type LimitsSource, toFullestLimits } from '../../../core/view/limit-view.ts';
import { conditionOf } from '../api/resource.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';
import { type StatusCondition, toStatusTime } from './policy-status.ts';

export const BUDGET_EXHAUSTED = 'BudgetExhausted';

/** The fullest limit of a policy. */
export type PolicyUsage = PageLimit & {
  /** The policy's budgets that have an exhausted key. Absent if it enforces no budget, or its owner is older than 0.7. */
  readonly exhausted?: readonly string[] | undefined;
};

/** Reads the usage of each policy that this replica owns. */
export function readPolicyUsage(source: LimitsSource): { limits: PolicyUsage[]; omittedKeys: number } {
  const exhausted = new Map<string, string[]>();
  for (const rule of source.rules.filter(isEnforcedBudget)) {
    const names = exhausted.getOrInsert(policyLabel(policyOf(rule)), []);
    if (hasExhaustedKey(source.statusesByKey(rule))) names.push(rule.limit);
  }
  const { limits, omittedKeys } = toFullestLimits(source);
  return { limits: limits.map((each) => ({ ...each, exhausted: exhausted.get(each.policy) })), omittedKeys };
}

function hasExhaustedKey(keys: Iterable<KeyStatus>): boolean {
  // A limit of 0 forbids calls, but does not count as exhausted.
  for (const key of keys) if (key.status.rule.quota > 0 && spentPercentOf(key) >= USED_UP) return true;
  return false;
}

/** Returns the condition for a policy with these exhausted budgets. */
export function toBudgetCondition(
  { status: before, generation }: Pick<PolicyResource, 'status' | 'generation'>,
  exhausted: readonly string[],
  wallMs: number,
): StatusCondition {
  const verdict =
    exhausted.length === 0
      ? ({ status: 'False', reason: 'WithinBudget', message: 'no shared budget is exhausted' } as const)
      : ({
          status: 'True',
          reason: 'Exhausted',
          message: `at least one key of these budgets has too little left for its next call: ${exhausted.join(', ')}. The BudgetExhausted events in the agents' namespaces name the agents`,
        } as const);
  const { status, lastTransitionTime } = conditionOf(before, BUDGET_EXHAUSTED);
  return {
    type: BUDGET_EXHAUSTED,
    ...verdict,
    observedGeneration: generation,
    lastTransitionTime: status === verdict.status ? String(lastTransitionTime) : toStatusTime(wallMs),
  };
}
