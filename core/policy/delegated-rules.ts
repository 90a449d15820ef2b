// Plans the limits of other agents in the namespace. A sidecar enforces these limits when its own agent makes calls on
// behalf of those agents.

import { policyLabel } from '../denial/denial.ts';
import { isShareable, type LimitRule, type Selectable, selects, toRules } from './plan.ts';
import type { Policy } from './policy.ts';

/** Maps each policy's label to a function that lazily plans its rules. */
export type PayerPolicies = ReadonlyMap<string, () => readonly LimitRule[]>;

/** Plans the policies that do not select this agent, but may select another agent in its namespace. */
export function planPayerPolicies(
  policies: readonly Policy[],
  agent: Selectable,
  revision: number,
): PayerPolicies {
  const others = policies.filter(
    (policy) => !selects(policy, agent, 'cluster') && selects({ ...policy, selector: [] }, agent, 'cluster'),
  );
  return new Map(others.map((policy) => [policyLabel(policy), () => toDelegated(policy, revision)]));
}

/**
 * Only the amounts in the paying agent's limits apply. Its model substitution and adaptive pacing do not affect this
 * agent.
 */
function toDelegated(policy: Policy, revision: number): LimitRule[] {
  return policy.limits
    .flatMap((limit) => toRules(policy, limit, revision, isShareable(limit)))
    .map(({ adaptive, cheaperModels, tellModelAtPercent, ...rule }) => ({ ...rule, isDelegated: true }));
}
