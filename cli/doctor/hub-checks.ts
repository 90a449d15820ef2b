// Checks for multi-cluster budgets. They cover this cluster's connection to its hub, and any hub that runs in this
// cluster.

import { toDuration } from '../../core/common/duration.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { conditionOf } from '../../operator/kube/api/resource.ts';
import type { Check, ClusterSnapshot } from './check.ts';
import { isPart } from './components.ts';
import { explainNotReady } from './installation-checks.ts';
import { whereOf, wordsOf } from './policy-words.ts';
import type { WorkloadResource } from './resources.ts';

const GUIDE = 'docs/guides/teams-and-clusters.md#one-budget-over-several-clusters';

const unreachable: Check = {
  name: 'hub-unreachable',
  title:
    'An operator cannot lease budget from the hub: once this cluster has spent its share of an AllClusters budget, calls are denied.',
  severity: 'mistake',
  find: ({ replicas }) => {
    const failing = replicas.flatMap(({ pod, control }) =>
      control?.hub?.outage === undefined ? [] : [{ pod, url: control.hub.url, ...control.hub.outage }],
    );
    const [longest] = failing.toSorted((a, b) => b.durationMs - a.durationMs);
    if (longest === undefined) return [];
    return [
      {
        where: `hub ${longest.url}`,
        problem: `${failing.map(({ pod }) => pod).join(', ')} failed to lease from the hub for ${toDuration(longest.durationMs)}: ${longest.problem}`,
        note: 'calls under budgets with scope AllClusters are allowed only until this cluster has spent its leased chunk',
        fix: 'restore the connection to the hub: see docs/help/runbook.md#flyballhubunreachable',
      },
    ];
  },
};

const missing: Check = {
  name: 'hub-missing',
  title: 'A budget has scope AllClusters, but the cluster has no hub: calls under that budget are denied.',
  severity: 'mistake',
  find: ({ policies }) =>
    policies
      .filter(({ status }) => conditionOf(mapOf(status), 'Enforced').reason === 'HubMissing')
      .map((policy) => ({
        where: whereOf(policy),
        problem: 'the policy has a budget with scope AllClusters, but hub.url is not set',
        note: `remove the scope, or connect a hub: ${GUIDE}`,
        fix: `kubectl edit ${wordsOf(policy)}`,
      })),
};

/** Checks that the hub is ready. If a cluster runs a hub but no operator, this is the only check that applies. */
export const HUB_NOT_READY: Check = {
  name: 'hub-not-ready',
  title: 'A hub in this cluster is not ready: no cluster can lease budget from it.',
  severity: 'mistake',
  find: (cluster) =>
    hubsOf(cluster)
      .filter(({ status }) => (status?.readyReplicas ?? 0) === 0)
      .map((hub) => {
        const { namespace, name } = hub.metadata;
        const pods = cluster.pods.filter((pod) => isPart(pod, 'hub') && pod.metadata.namespace === namespace);
        return { where: `deployment ${namespace}/${name}`, ...explainNotReady(hub, pods, 'hub') };
      }),
};

export const HUB_CHECKS: readonly Check[] = [HUB_NOT_READY, unreachable, missing];

/** The Deployments of the hubs that the chart has installed. */
export function hubsOf({ deployments }: Pick<ClusterSnapshot, 'deployments'>): readonly WorkloadResource[] {
  return deployments.filter((each) => isPart(each, 'hub'));
}
