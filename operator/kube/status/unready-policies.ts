// The metric behind the alert for policies that are not enforced.

import { policyLabel } from '../../../core/denial/denial.ts';
import { conditionOf } from '../api/resource.ts';
import type { OperatorMetrics } from '../metrics.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';

/**
 * Registers the gauge of unready policies. It uses the `Ready` condition, because `Enforced` is also false in Shadow
 * mode.
 */
export function observeUnreadyPolicies(
  metrics: Pick<OperatorMetrics, 'unreadyPolicies'>,
  policies: { readonly resources: readonly Pick<PolicyResource, 'namespace' | 'name' | 'status'>[] },
): void {
  metrics.unreadyPolicies.observe((set) => {
    for (const resource of policies.resources) {
      const { status, reason } = conditionOf(resource.status, 'Ready');
      if (status === 'False') set({ policy: policyLabel(resource), reason: String(reason) }, 1);
    }
  });
}
