// The `BudgetExhausted` condition of a policy. The owners of its budgets supply the facts, so it is written together
// with `fullestLimit`, and not with the other conditions.

import { policyLabel } from '../../../core/denial/denial.ts';
import { isEnforcedBudget, spentPercentOf, USED_UP } from '../../../core/notices/budget-keys.ts';
import type { PageLimit } from '../../../core/page/page-source.ts';
import { type LimitRule, policyOf } from '../../../core/policy/plan.ts';
import type { KeyStatus } from '../../../core/view/limit-status.ts';
import { type LimitsSource, toFullestLimits } from '../../../core/view/limit-view.ts';
import { isEndUserKey } from '../pods/end-user-key.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';
import { type StatusCondition, toCondition } from './policy-status.ts';

export const BUDGET_EXHAUSTED = 'BudgetExhausted';

/** The fullest limit of a policy. */
export type PolicyUsage = PageLimit & {
  /** The budgets that block a workload. Absent if the policy enforces no budget, or its owner is older than 0.7. */
  readonly exhausted?: readonly string[] | undefined;
  /** The budgets that single users, sessions or customers have exhausted, with the number of those keys. */
  readonly endUsers?: readonly (readonly [limit: string, keys: number])[] | undefined;
};

/** Reads the usage of each policy that this replica owns. */
export function readPolicyUsage(source: LimitsSource): { limits: PolicyUsage[]; omittedKeys: number } {
  const found = new Map<string, { exhausted: string[]; endUsers: [string, number][] }>();
  for (const rule of source.rules.filter(isEnforcedBudget)) {
    const own = found.getOrInsert(policyLabel(policyOf(rule)), { exhausted: [], endUsers: [] });
    const { workloads, endUsers } = countExhausted(rule, source.statusesByKey(rule));
    if (workloads > 0) own.exhausted.push(rule.limit);
    if (endUsers > 0) own.endUsers.push([rule.limit, endUsers]);
  }
  const { limits, omittedKeys } = toFullestLimits(source);
  return { limits: limits.map((each) => ({ ...each, ...found.get(each.policy) })), omittedKeys };
}

function countExhausted(
  { per }: LimitRule,
  keys: Iterable<KeyStatus>,
): { workloads: number; endUsers: number } {
  const counts = { workloads: 0, endUsers: 0 };
  for (const entry of keys) {
    // A limit of 0 forbids calls, but does not count as exhausted.
    if (entry.status.rule.quota === 0 || spentPercentOf(entry) < USED_UP) continue;
    const isOfOne = entry.isOverflow
      ? entry.verifiedUser !== undefined
      : isEndUserKey(per, (part) => entry.key[per.indexOf(part)]);
    counts[isOfOne ? 'endUsers' : 'workloads'] += 1;
  }
  return counts;
}

/** Returns the condition for a policy with this usage. End users who have spent their own budgets do not set it. */
export function toBudgetCondition(
  policy: PolicyResource,
  { exhausted = [], endUsers = [] }: PolicyUsage,
  wallMs: number,
): StatusCondition {
  const counts = endUsers.map(([limit, keys]) => `${limit} (${keys})`).join(', ');
  const remark = counts && `. Single users, sessions or customers have used up these budgets: ${counts}`;
  const verdict =
    exhausted.length === 0
      ? ({
          status: 'False',
          reason: 'WithinBudget',
          message: `no budget blocks a workload${remark}`,
        } as const)
      : ({
          status: 'True',
          reason: 'Exhausted',
          message: `at least one key of these budgets has too little left for its next call: ${exhausted.join(', ')}. The BudgetExhausted events in the agents' namespaces name the agents${remark}`,
        } as const);
  return toCondition(policy, BUDGET_EXHAUSTED, verdict, wallMs);
}
