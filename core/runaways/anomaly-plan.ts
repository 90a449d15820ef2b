// Finds the `anomaly` action that applies to an agent.

import type { PolicyName } from '../denial/denial.ts';
import { type LimitScope, type Selectable, selects } from '../policy/plan.ts';
import type { AnomalyAction, Policy } from '../policy/policy.ts';

export type AnomalyPlan = { readonly action: Exclude<AnomalyAction, 'None'>; readonly policy: PolicyName };

const STRONGEST_FIRST = ['Quarantine', 'Throttle', 'Alert'] as const;

/**
 * Returns the strongest `anomaly` action among the policies that select this agent, and the first policy that specifies
 * it. In Shadow mode, every action counts as Alert. Returns undefined if there is no action.
 */
export function planAnomaly(
  policies: readonly Policy[],
  agent: Selectable,
  revision: number,
  reach: LimitScope,
): AnomalyPlan | undefined {
  const watching = policies.filter((policy) => policy.anomaly !== 'None' && selects(policy, agent, reach));
  for (const action of STRONGEST_FIRST) {
    const found = watching.find(({ mode, anomaly }) => (mode === 'Shadow' ? 'Alert' : anomaly) === action);
    if (found !== undefined)
      return { action, policy: { namespace: found.namespace, name: found.name, revision } };
  }
  return undefined;
}
