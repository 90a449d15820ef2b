// Selects the pods in which a policy must be enforced. A selector may also match pods that are not agents. That is not
// an error, and users should not be asked to restart those.

import type { Policy } from '../../../core/policy/policy.ts';
import { type LabelSet, matchesLabels, type Selector } from '../../../core/policy/value/selector.ts';
import { readInjectLabel } from '../../inject/pod-keys.ts';
import type { AgentPod } from '../pods/agent-pod.ts';

/** The pods and namespace labels that selectors are matched against. Both maps are keyed by namespace. */
export type SelectablePods<Pod extends AgentPod> = {
  readonly pods: ReadonlyMap<string, readonly Pod[]>;
  readonly namespaceLabels: ReadonlyMap<string, LabelSet>;
};

export type PodSelection<Pod extends AgentPod> = {
  /** The pods that have a sidecar, or need one. */
  readonly pods: readonly Pod[];
  /** Pods that match the selectors, have no sidecar, and would get none from a restart. */
  readonly leftOut: readonly Pod[];
  /** The pods in `leftOut` that opted out, directly or through their namespace. Databases are omitted. */
  readonly optedOut: readonly Pod[];
  /** The pods in `leftOut` that call a gateway that the policy does not select. */
  readonly strayCallers: readonly Pod[];
  /** Namespaces that have no sidecars at all, but have a matching pod that may be an agent. */
  readonly bareNamespaces: readonly string[];
};

/**
 * Selects the pods in which a policy must be enforced. Unless it `isExempt`, a pod without a sidecar needs one if any
 * of these holds:
 * - The policy selects it by a label.
 * - The pod or its namespace requests a sidecar.
 * - It sets a provider's environment variable.
 * - The policy names its namespace, and no pod there has a sidecar.
 */
export function selectPods<Pod extends AgentPod>(
  { namespace, selector, namespaceSelector }: Policy,
  view: SelectablePods<Pod>,
): PodSelection<Pod> {
  const namesNamespace = namespace !== undefined || requiresLabel(namespaceSelector);
  const parts = (namespace === undefined ? [...view.pods.keys()].sort() : [namespace]).flatMap((name) => {
    const labels = view.namespaceLabels.get(name) ?? {};
    if (!matchesLabels(namespaceSelector, labels)) return [];
    const all = view.pods.get(name) ?? [];
    const isBare = !all.some(({ isInjected }) => isInjected);
    const preference = readInjectLabel(labels);
    const countsUnknown = preference === true || requiresLabel(selector) || (isBare && namesNamespace);
    const counts = (pod: Pod): boolean =>
      pod.isInjected || (!isExempt(pod, preference) && (pod.role !== 'unknown' || countsUnknown));
    const matching = all.filter((pod) => matchesLabels(selector, pod.labels));
    const isListed = isBare && matching.some((pod) => !isExempt(pod, preference));
    const leftOut = matching.filter((pod) => !counts(pod));
    const optedOut = leftOut.filter((pod) => hasOptedOut(pod, preference));
    return [{ name, isListed, pods: matching.filter(counts), leftOut, optedOut }];
  });
  const pods = parts.flatMap((part) => part.pods);
  const leftOut = parts.flatMap((part) => part.leftOut);
  const gateways = new Set(pods.filter(({ isGateway }) => isGateway).map((pod) => pod.namespace));
  return {
    pods,
    leftOut,
    strayCallers: leftOut.filter(
      ({ calledGateway }) => calledGateway !== undefined && !gateways.has(calledGateway),
    ),
    optedOut: parts.flatMap(({ optedOut }) => optedOut),
    bareNamespaces: parts.filter(({ isListed }) => isListed).map(({ name }) => name),
  };
}

/**
 * Whether a pod without a sidecar looks like an agent, because it sets a provider's environment variable. If such a pod
 * opts out, the policies that select it count as not enforced. Only a policy's author may exempt an agent, by using a
 * selector.
 */
export function isAgent({ role }: AgentPod): boolean {
  return role === 'agent' || role === 'opted-out-agent';
}

/** Whether a pod is exempt from needing a sidecar. `preference` is the inject label of the pod's namespace. */
function isExempt(pod: AgentPod, preference: boolean | undefined): boolean {
  return (
    pod.role === 'system' ||
    pod.role === 'database' ||
    pod.role === 'gateway-caller' ||
    hasOptedOut(pod, preference)
  );
}

function hasOptedOut({ role }: AgentPod, preference: boolean | undefined): boolean {
  if (role === 'opted-out' || role === 'opted-out-agent') return true;
  return preference === false && (role === 'agent' || role === 'unknown');
}

/** True if the selector requires a label. A selector that only excludes also matches unrelated pods. */
function requiresLabel(selector: Selector): boolean {
  return selector.some(({ operator }) => operator === 'In' || operator === 'Exists');
}
