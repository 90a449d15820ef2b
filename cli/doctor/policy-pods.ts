// Finds the pods that each policy of a cluster selects.

import type { PolicyKind } from '../../core/policy/description.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { Resource } from '../../operator/kube/api/resource.ts';
import { type AgentPod, byNamespace, readAgentPod } from '../../operator/kube/pods/agent-pod.ts';
import { readPolicyResource } from '../../operator/kube/policies/policy-resource.ts';
import {
  type PodSelection,
  type SelectablePods,
  selectPods,
} from '../../operator/kube/status/pod-selection.ts';
import type { ClusterSnapshot } from './check.ts';

/** A valid policy with its resource and the pods that it selects. */
export type SelectingPolicy = PodSelection<AgentPod> & {
  readonly resource: Resource;
  readonly policy: Policy;
};

/** The pods of the cluster in any phase, and the labels of their namespaces. */
function selectablePods({ pods, namespaces }: ClusterSnapshot): SelectablePods<AgentPod> {
  return {
    pods: byNamespace(pods.map(readAgentPod)),
    namespaceLabels: new Map(namespaces.map(({ metadata: { name, labels = {} } }) => [name, labels])),
  };
}

/**
 * Returns the valid policies and the pods that they select. Pending and terminated pods are included, because an agent
 * may run only once an hour.
 */
export function selectingPolicies(cluster: ClusterSnapshot): readonly SelectingPolicy[] {
  const view = selectablePods(cluster);
  return cluster.policies.flatMap((resource) => {
    const { parsed } = readPolicyResource(resource.kind as PolicyKind, resource);
    if (parsed.kind === 'invalid') return [];
    return [{ resource, policy: parsed.policy, ...selectPods(parsed.policy, view) }];
  });
}
