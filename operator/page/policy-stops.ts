// The stops that policies declare, as the page of a control plane shows them.

import { policyLabel } from '../../core/denial/denial.ts';
import type { AgentActivity } from '../../core/page/agent-activity.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import { matchesGlob } from '../../core/policy/value/glob.ts';

/**
 * Narrows each stop's target to the scope of its policy. Replicas do not know pod labels. So a policy with selectors
 * yields one stop for each agent that it has denied.
 */
export function toPolicyStops(
  policies: readonly Policy[],
  revision: number,
  agents: readonly AgentActivity[],
): Stop[] {
  return policies.flatMap((policy) => {
    if (policy.stops.length === 0) return [];
    const by = { namespace: policy.namespace, name: policy.name, revision };
    return reachOf(policy, agents).flatMap((reach) =>
      policy.stops
        .filter(
          ({ target }) => covers(target.namespace, reach.namespace) && covers(target.agent, reach.agent),
        )
        .map((stop) => ({ ...stop, by, target: { ...stop.target, ...reach } })),
    );
  });
}

function reachOf(policy: Policy, agents: readonly AgentActivity[]): { namespace?: string; agent?: string }[] {
  if (policy.selector.length + policy.namespaceSelector.length === 0)
    return [policy.namespace === undefined ? {} : { namespace: policy.namespace }];
  const label = policyLabel(policy);
  return agents
    .filter(({ decisions }) =>
      decisions.some(
        (each) => each.policy === label && ['STOPPED', 'INTERRUPTED'].includes(each.reason ?? ''),
      ),
    )
    .map(({ namespace, agent }) => ({ namespace, agent }));
}

function covers(glob: string | undefined, name: string | undefined): boolean {
  return glob === undefined || name === undefined || matchesGlob(glob, name);
}
