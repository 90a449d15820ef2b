// Checks that the pods of fenced namespaces have no way out except their sidecars, and that this way works.

import { RELAY } from '../../lib/agent-env/fence.ts';
import { type FenceGap, findFenceGap } from '../../operator/kube/fence/fence-gaps.ts';
import { readAgentPod } from '../../operator/kube/pods/agent-pod.ts';
import { trafficByPod } from './bypass-checks.ts';
import type { Check, CheckFinding } from './check.ts';
import {
  byWorkload,
  fencesOf,
  governedPods,
  helmUpgrade,
  operatorsOf,
  type PodGroup,
  restartOf,
} from './components.ts';
import type { PodResource } from './resources.ts';

const PAGE = 'docs/kubernetes/fence.md#check-the-fence';

const gaps: Check = {
  name: 'fence-has-gap',
  title:
    'Pods in a fenced namespace can reach hosts without their sidecar, or were injected before the fence changed.',
  severity: 'mistake',
  find: (cluster) => {
    const [operator] = operatorsOf(cluster);
    if (operator === undefined) return [];
    const [fences, traffic] = [fencesOf(cluster), trafficByPod(cluster)];
    const gapOf = (resource: PodResource): FenceGap | undefined => {
      const pod = readAgentPod(resource);
      const isFenceOpen = traffic.get(`${pod.namespace}/${pod.name}`)?.isFenceOpen === true;
      const view = { rules: fences.get(pod.namespace), policies: cluster.networkPolicies };
      return findFenceGap({ ...pod, isFenceOpen }, view);
    };
    const unfenced = governedPods(cluster).flatMap(({ pod }) => (gapOf(pod) === undefined ? [] : pod));
    return byWorkload(unfenced).flatMap((group) => {
      const gap = gapOf(group.pods[0]);
      return gap === undefined ? [] : toFinding(gap, group, helmUpgrade(operator));
    });
  },
};

const relayDown: Check = {
  name: 'relay-not-ready',
  title: 'The relay of a fenced namespace has no ready replica: the calls of all agents there fail.',
  severity: 'mistake',
  find: (cluster) =>
    [...fencesOf(cluster).keys()].flatMap((namespace) => {
      const relay = cluster.deployments.find(
        ({ metadata }) => metadata.namespace === namespace && metadata.name === RELAY,
      );
      if (relay?.status?.readyReplicas) return [];
      return {
        where: `deployment ${namespace}/${RELAY}`,
        problem: 'no replica is ready, so sidecars in this namespace cannot reach any host',
        note: 'if the Deployment is missing, apply the chart again; a new relay waits until an operator has issued its certificate',
        fix: `kubectl describe deployment,pods -n ${namespace} -l app.kubernetes.io/component=relay`,
      };
    }),
};

export const FENCE_CHECKS: readonly Check[] = [gaps, relayDown];

function toFinding({ reason, problem, fix }: FenceGap, group: PodGroup, upgrade: string): CheckFinding {
  const commands: Partial<Record<FenceGap['reason'], string>> = {
    FenceMissing: upgrade,
    // A copy of the running pod would keep its sidecar.
    FenceChanged: group.workload.startsWith('pod/')
      ? 'delete the pod, and create it again from its manifest'
      : restartOf(group),
  };
  const instruction = `${fix.replace(/^./, (letter) => letter.toLowerCase())}: ${PAGE}`;
  return { where: `${group.workload} in ${group.namespace}`, problem, fix: commands[reason] ?? instruction };
}
