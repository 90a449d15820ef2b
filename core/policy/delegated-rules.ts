// The limits of other agents in the namespace. A sidecar enforces them on calls that its agent makes on those agents'
// behalf.

import { policyLabel } from '../denial/denial.ts';
import { isShareable, type LimitRule, type Selectable, selects, toRules } from './plan.ts';
import type { Policy } from './policy.ts';

/** Maps each policy's label to a function that lazily plans its rules. */
export type PayerPolicies = ReadonlyMap<string, () => readonly LimitRule[]>;

/** The policies that may select another agent of this agent's namespace, but do not select this one. */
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

/** Only the payer's amounts apply. Its model substitution and adaptive pacing do not affect this agent. */
function toDelegated(policy: Policy, revision: number): LimitRule[] {
  return policy.limits
    .flatMap((limit) => toRules(policy, limit, revision, isShareable(limit)))
    .map(({ adaptive, cheaperModels, tellModelAtPercent, ...rule }) => ({ ...rule, isDelegated: true }));
}
