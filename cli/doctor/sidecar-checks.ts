// Checks that sidecars are running, connected, and on the same version as the control plane.

import { toDuration } from '../../core/common/duration.ts';
import { quoted } from '../../core/stops/target-words.ts';
import { INJECTION_SETTINGS } from '../../operator/inject/injection-settings.ts';
import { findObstacles } from '../../operator/kube/pods/control-route.ts';
import { isFinishing, isStarting, readStartupPeriod } from '../../operator/kube/pods/sidecar-phase.ts';
import { nameOf } from '../../operator/sidecars/sidecar-hello.ts';
import { longMissing } from '../top/missing-sidecars.ts';
import type { Check, CheckFinding, ClusterSnapshot } from './check.ts';
import {
  byWorkload,
  clusterTimeOf,
  countPods,
  enforcingPods,
  type GovernedPod,
  governedPods,
  helmUpgrade,
  livePods,
  operatorPods,
  operatorsOf,
  orNetworkPolicy,
  type PodGroup,
  restartOf,
  variableOf,
} from './components.ts';
import { type ContainerStatus, type PodResource, PULL_FAILURES, type WorkloadResource } from './resources.ts';

const notPulled: Check = {
  name: 'image-not-pulled',
  title: 'The operator, etcd or sidecar image cannot be pulled.',
  severity: 'mistake',
  find: (cluster) =>
    byWorkload(livePods(cluster).filter((pod) => unpulled(pod) !== undefined)).map(
      ({ namespace, workload, pods }) => {
        const { image = '', state } = unpulled(pods[0]) ?? {};
        return {
          where: `${workload} in ${namespace}`,
          problem: `${countPods(pods)} cannot pull the image ${image} (${state?.waiting?.reason})`,
          note: "correct the image name, push or load the image with make image, or add imagePullSecrets to the service account; the events show the registry's response",
          fix: `kubectl events --for pod/${pods[0].metadata.name} -n ${namespace}`,
        };
      },
    ),
};

const outOfMemory: Check = {
  name: 'sidecar-out-of-memory',
  title: 'Sidecars are killed because they exceed their memory limit.',
  severity: 'mistake',
  find: (cluster) => {
    const [operator] = operatorsOf(cluster);
    if (operator === undefined) return [];
    const gibibytes = /^(\d+)Gi$/.exec(variableOf(operator, INJECTION_SETTINGS.memoryLimit.env) ?? '')?.[1];
    const upgrade = helmUpgrade(operator, `sidecar.memoryLimit=${2 * Number(gibibytes ?? 0.5)}Gi`);
    return toFindings(
      governedPods(cluster).filter(({ status }) => status?.lastState?.terminated?.reason === 'OOMKilled'),
      (pods) => `the sidecars of ${countPods(pods)} ran out of memory`,
      // An old operator still injects the old memory limit, so wait until all old operators have terminated.
      (group) => ({
        fix: `${upgrade} && ${waitForReplacementCommand(cluster, operator)} && ${restartOf(group)}`,
      }),
    );
  },
};

const notReady: Check = {
  name: 'sidecar-not-ready',
  title: 'Sidecars are crashing or have not received policies yet: all calls from their agents fail.',
  severity: 'mistake',
  find: (cluster) =>
    toFindings(
      steadyPods(cluster).filter(({ pod, status }) => status?.ready === false && unpulled(pod) === undefined),
      (pods) => `the sidecars of ${countPods(pods)} are not ready`,
      ({ pods }) => toLogFix(cluster, pods[0]),
    ),
};

const notConnected: Check = {
  name: 'sidecar-not-connected',
  title:
    'Sidecars are running but not connected to an operator: they receive no policy updates, and use their fallback allowances.',
  severity: 'mistake',
  find: (cluster) =>
    toFindings(
      unconnectedPods(cluster).filter(({ status }) => status?.ready === true),
      (pods) => `the sidecars of ${countPods(pods)} are not connected to an operator`,
      ({ pods }) => toLogFix(cluster, pods[0]),
    ),
};

const controlPlaneBlocked: Check = {
  name: 'control-plane-hidden',
  title: "A NetworkPolicy or a pod's DNS settings prevent sidecars from reaching the control plane.",
  severity: 'mistake',
  find: (cluster) => {
    const [installation] = operatorsOf(cluster);
    const operator =
      installation && operatorPods(cluster, installation).find(({ status }) => status?.phase === 'Running');
    if (installation === undefined || operator === undefined) return [];
    const host = `${installation.metadata.name}.${installation.metadata.namespace}.svc`;
    const namespaceLabels = new Map(
      cluster.namespaces.map(({ metadata }) => [metadata.name, metadata.labels ?? {}]),
    );
    const running = unconnectedPods(cluster).filter(({ status }) => status?.state?.running !== undefined);
    return byWorkload(running.map(({ pod }) => pod)).flatMap(({ namespace, workload, pods }) =>
      findObstacles({ pod: pods[0], operator, host, namespaceLabels, policies: cluster.networkPolicies }).map(
        ({ problem, fix }) => ({
          where: `${workload} in ${namespace}`,
          problem: `the sidecars of ${countPods(pods)} cannot reach the control plane: ${problem}`,
          fix,
        }),
      ),
    );
  },
};

const missing: Check = {
  name: 'sidecar-missing',
  title:
    'A sidecar has been disconnected for a minute or more, but may still be running: its part of shared limits stays reserved for up to a day.',
  severity: 'risk',
  find: ({ replicas }) =>
    [...longMissing(replicas.flatMap(({ control }) => control ?? []))].map(([sidecar, missingMs]) => ({
      where: `sidecar ${sidecar}`,
      problem: `the sidecar was last seen ${toDuration(missingMs)} ago, and its part of the shared limits is still reserved`,
      note: 'run the fix only if the sidecar is dead, for example because its node is powered off',
      fix: `kubectl flyball forget ${quoted(sidecar)}`,
    })),
};

const outdated: Check = {
  name: 'sidecar-outdated',
  title: 'Running sidecars have a different version than newly injected ones.',
  severity: 'risk',
  find: (cluster) => {
    const operators = operatorsOf(cluster);
    // Do not suggest an upgrade until the operators run the new image. The image may not exist or may fail to start, in
    // which case upgrading would break the sidecars.
    if (!operators.some((operator) => isRolledOut(cluster, operator))) return [];
    const images = operators.map((operator) => variableOf(operator, 'FLYBALL_SIDECAR_IMAGE'));
    return toFindings(
      governedPods(cluster).filter(({ image }) => !images.includes(image)),
      (pods) => `the sidecars of ${countPods(pods)} are not running the image ${images[0]}`,
      ({ namespace }) => ({ fix: `kubectl flyball upgrade -n ${namespace}` }),
    );
  },
};

export const SIDECAR_CHECKS: readonly Check[] = [
  notPulled,
  outOfMemory,
  controlPlaneBlocked,
  notReady,
  notConnected,
  missing,
  outdated,
];

type Fix = Pick<CheckFinding, 'fix' | 'note'>;

/** The governed pods that are neither starting nor finishing. */
function steadyPods(cluster: ClusterSnapshot): readonly GovernedPod[] {
  const wallMs = clusterTimeOf(cluster);
  return enforcingPods(cluster).filter(
    ({ pod }) => !isStarting(readStartupPeriod(pod), wallMs) && !isFinishing(pod),
  );
}

/** Returns the pods whose sidecar is known not to be connected to any operator. */
export function unconnectedPods(cluster: ClusterSnapshot): readonly GovernedPod[] {
  const views = cluster.replicas.flatMap(({ control }) => control ?? []);
  const responding = new Set(views.map(({ replica }) => replica));
  // The sidecars may be connected to a replica that did not respond.
  if (views.length === 0 || views.some(({ replicas }) => replicas.some(({ name }) => !responding.has(name))))
    return [];
  const connected = new Set(views.flatMap(({ sidecars }) => sidecars.map(nameOf)));
  return steadyPods(cluster).filter(
    ({ pod: { metadata } }) => !connected.has(`${metadata.namespace}/${metadata.name}`),
  );
}

/** Whether the operator's rollout is complete: every pod runs the Deployment's image, and at least one pod is ready. */
function isRolledOut(cluster: ClusterSnapshot, operator: WorkloadResource): boolean {
  const pods = operatorPods(cluster, operator);
  const image = operator.spec.template.spec.containers[0]?.image;
  return (
    pods.every(({ spec }) => spec.containers[0]?.image === image) &&
    pods.some(({ status }) => status?.containerStatuses?.[0]?.ready)
  );
}

/** The command that waits until the current pods of an operator have terminated. */
function waitForReplacementCommand(cluster: ClusterSnapshot, operator: WorkloadResource): string {
  const { name, namespace } = operator.metadata;
  const pods = operatorPods(cluster, operator).map(({ metadata }) => `pod/${metadata.name}`);
  return pods.length === 0
    ? `kubectl rollout status deployment/${name} -n ${namespace}`
    : `kubectl wait --for=delete ${pods.join(' ')} -n ${namespace} --timeout=5m`;
}

/** Returns a fix that prints the sidecar's log, which shows why it cannot reach the control plane. */
function toLogFix(cluster: ClusterSnapshot, { metadata: { name, namespace } }: PodResource): Fix {
  const between = orNetworkPolicy(cluster, namespace, operatorsOf(cluster)[0]?.metadata.namespace);
  return {
    note: `check the logs for the cause${between}`,
    fix: `kubectl logs ${name} -n ${namespace} -c flyball --tail=20`,
  };
}

/** One finding for each workload. */
function toFindings(
  governed: readonly GovernedPod[],
  problemOf: (pods: readonly PodResource[]) => string,
  fixOf: (group: PodGroup) => Fix,
): readonly CheckFinding[] {
  return byWorkload(governed.map(({ pod }) => pod)).map((group) => ({
    where: `${group.workload} in ${group.namespace}`,
    problem: problemOf(group.pods),
    ...fixOf(group),
  }));
}

/** Finds a Flyball container in this pod that failed to pull its image, and returns the container's status. */
function unpulled(pod: PodResource): ContainerStatus | undefined {
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const own = pod.metadata.labels?.['app.kubernetes.io/name'] === 'flyball' ? containerStatuses : [];
  return [...initContainerStatuses.filter(({ name }) => name === 'flyball'), ...own].find(({ state }) =>
    PULL_FAILURES.has(state?.waiting?.reason ?? ''),
  );
}
