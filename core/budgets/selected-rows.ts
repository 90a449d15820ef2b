// Which rows of the usage history a policy's selectors cover.
//
// A row has a namespace and an agent, but not the labels that selectors read. A cluster's present labels stand in for
// them. A row whose labels remain unknown is not covered.

import { UNKNOWN } from '../call/call.ts';
import { OTHERS } from '../history/hour-sum.ts';
import type { HistoryRow } from '../history/usage-history.ts';
import type { Policy } from '../policy/policy.ts';
import { type LabelSet, matchesLabels, NAMESPACE_NAME_LABEL } from '../policy/value/selector.ts';

type LabeledPod = {
  readonly namespace: string;
  readonly agent: string;
  readonly labels: LabelSet;
  /** A pod from a warm pool calls under the name of its claim. */
  readonly claim?: { readonly names: { readonly agent: string } } | undefined;
  readonly isGateway?: boolean;
};

/** The labels of a cluster's namespaces, and of its pods that have a sidecar. */
export type ClusterLabels = {
  readonly namespaces: ReadonlyMap<string, LabelSet>;
  readonly pods: readonly LabeledPod[];
};

/** Whether the policy reads a label other than the name of the namespace. */
export function readsLabels(policy: Policy): boolean {
  return policy.selector.length > 0 || readsNamespaceLabels(policy);
}

/** Returns the rows that the selectors cover. They must be grouped by namespace and, for a `selector`, by agent. */
export function selectRows(
  policy: Policy,
  rows: readonly HistoryRow[],
  cluster: ClusterLabels | undefined,
): readonly HistoryRow[] {
  const { selector, namespaceSelector } = policy;
  const isNamespaceSelected = (name: string): boolean => {
    if (namespaceSelector.length === 0) return true;
    const labels = readsNamespaceLabels(policy) ? cluster?.namespaces.get(name) : {};
    if (labels === undefined || name === OTHERS) return false;
    return matchesLabels(namespaceSelector, { ...labels, [NAMESPACE_NAME_LABEL]: name });
  };
  const podsOf = toPodFinder(cluster?.pods ?? []);
  return rows.filter(({ namespace = UNKNOWN, agent = UNKNOWN }) => {
    if (!isNamespaceSelected(namespace)) return false;
    if (selector.length === 0) return true;
    const pods = podsOf(namespace, agent);
    return pods.length > 0 && pods.every(({ labels }) => matchesLabels(selector, labels));
  });
}

function readsNamespaceLabels({ namespaceSelector }: Policy): boolean {
  return namespaceSelector.some(({ key }) => key !== NAMESPACE_NAME_LABEL);
}

/** Finds the pods that make an agent's calls. A gateway's callers have no pods, so it counts only if it is alone. */
function toPodFinder(
  pods: readonly LabeledPod[],
): (namespace: string, agent: string) => readonly LabeledPod[] {
  const byAgent = Map.groupBy(
    pods,
    ({ namespace, agent, claim }) => `${namespace}/${claim?.names.agent ?? agent}`,
  );
  const byNamespace = [...Map.groupBy(pods, ({ namespace }) => namespace)];
  const gateways = new Map(byNamespace.filter(([, own]) => own.every(({ isGateway }) => isGateway)));
  return (namespace, agent) => gateways.get(namespace) ?? byAgent.get(`${namespace}/${agent}`) ?? [];
}
