// Which action holds for an agent.

import type { PolicyName } from '../denial/denial.ts';
import { type Reach, type Selectable, selects } from '../policy/plan.ts';
import type { AnomalyAction, Policy } from '../policy/policy.ts';

export type AnomalyPlan = { readonly action: Exclude<AnomalyAction, 'None'>; readonly policy: PolicyName };

const STRONGEST_FIRST = ['Quarantine', 'Throttle', 'Alert'] as const;

/** The strongest action of the policies that select this agent, and the first that has it; in Shadow each is Alert. Undefined for none. */
export function planAnomaly(
  policies: readonly Policy[],
  agent: Selectable,
  revision: number,
  reach: Reach,
): AnomalyPlan | undefined {
  const watching = policies.filter((policy) => policy.anomaly !== 'None' && selects(policy, agent, reach));
  for (const action of STRONGEST_FIRST) {
    const found = watching.find(({ mode, anomaly }) => (mode === 'Shadow' ? 'Alert' : anomaly) === action);
    if (found !== undefined)
      return { action, policy: { namespace: found.namespace, name: found.name, revision } };
  }
  return undefined;
}
