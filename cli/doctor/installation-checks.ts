// Checks that Flyball is installed exactly once, and that its operators, etcd and node clocks are healthy.

import type { Check, CheckFinding, ClusterSnapshot } from './check.ts';
import {
  COMPONENT_LABEL,
  helmUpgrade,
  INSTALL,
  INSTANCE_LABEL,
  isPart,
  operatorPods,
  operatorsOf,
  orNetworkPolicy,
  releaseOf,
  variableOf,
} from './components.ts';
import type { PodResource, WorkloadResource } from './resources.ts';

const BEFORE_INSTALL =
  'see docs/kubernetes/install.md#install, and run kubectl flyball doctor --before-install first';

const missing: Check = {
  name: 'not-installed',
  title: 'No operator is installed.',
  severity: 'mistake',
  find: (cluster) =>
    operatorsOf(cluster).length > 0
      ? []
      : [{ where: 'cluster', problem: 'Flyball is not installed', note: BEFORE_INSTALL, fix: INSTALL }],
};

const installedTwice: Check = {
  name: 'installed-twice',
  title:
    'Flyball is installed twice: each installation counts usage separately, so agents can use twice the limit.',
  severity: 'mistake',
  find: (cluster) =>
    operatorsOf(cluster)
      .slice(1)
      .map((operator) => ({
        where: `deployment ${nameOf(operator)}`,
        problem: `this is a second installation, in addition to ${nameOf(operatorsOf(cluster)[0])}`,
        note: 'this is the newer installation; restart the pods whose sidecars connect to it',
        fix: `helm uninstall ${releaseOf(operator)} -n ${operator.metadata.namespace}`,
      })),
};

const operatorNotReady: Check = {
  name: 'operator-not-ready',
  title: 'No operator is ready: new pods get no sidecar, and policies are not published.',
  severity: 'mistake',
  find: (cluster) =>
    operatorsOf(cluster).flatMap((operator) => {
      const pods = operatorPods(cluster, operator);
      if (pods.some(({ status }) => status?.containerStatuses?.some(({ ready }) => ready))) return [];
      return [{ where: `deployment ${nameOf(operator)}`, ...explainNotReady(operator, pods, 'operator') }];
    }),
};

/** Explains why none of the pods of a Deployment is ready. */
export function explainNotReady(
  deployment: WorkloadResource,
  pods: readonly PodResource[],
  component: 'operator' | 'hub',
): Omit<CheckFinding, 'where'> {
  const { name, namespace } = deployment.metadata;
  const replicas = component === 'hub' ? 1 : 2;
  if (deployment.spec.replicas === 0)
    return {
      problem: 'the deployment has no pods',
      fix: `kubectl scale deployment/${name} -n ${namespace} --replicas=${replicas}`,
    };
  const denied = deployment.status?.conditions?.find(({ type }) => type === 'ReplicaFailure');
  const problem = pods.length === 0 ? 'the deployment has no pods' : `0 of ${pods.length} pods are ready`;
  if (pods.some(({ status }) => status?.phase === 'Running'))
    return { problem, note: 'check the pod logs for the cause', fix: logsOf(deployment, component) };
  return {
    problem: denied === undefined ? problem : `${problem}: ${denied.message}`,
    note: 'check the events for the cause',
    fix: warningsIn(namespace),
  };
}

const singleReplica: Check = {
  name: 'one-replica',
  title: 'There is only one operator: while it restarts, sidecars use their fallback allowances.',
  severity: 'risk',
  find: (cluster) =>
    operatorsOf(cluster)
      .filter(({ spec }) => spec.replicas === 1)
      .map((operator) => ({
        where: `deployment ${nameOf(operator)}`,
        problem: 'the deployment has only one replica',
        fix: helmUpgrade(operator, 'replicas=2'),
      })),
};

const etcdUnhealthy: Check = {
  name: 'etcd-unwell',
  title: 'etcd is full or not responding: policies and budgets cannot be written.',
  severity: 'mistake',
  find: (cluster) => {
    const waiting = cluster.pods.filter((pod) => isPart(pod, 'etcd')).flatMap(findUnscheduled);
    if (waiting.length > 0) return waiting;
    if (cluster.replicas.some(({ control }) => control?.store === 'full')) return [FULL];
    const affected = cluster.replicas.find(({ control }) => control?.store === 'silent');
    return affected === undefined ? [] : [{ where: 'etcd', ...explainUnavailable(cluster, affected.pod) }];
  },
};

const etcdForeign: Check = {
  name: 'etcd-foreign',
  title: 'The keys in etcd belong to another installation, so the operators refuse to use them.',
  severity: 'mistake',
  find: (cluster) =>
    operatorsOf(cluster).flatMap((operator) => {
      const problem = cluster.replicas
        .filter(({ pod }) => pod.startsWith(`${operator.metadata.namespace}/`))
        .map(({ control }) => control?.storeProblem)
        .find((each) => each !== undefined);
      if (problem === undefined) return [];
      const note = 'the fix starts with no data; choose a NAME that no other installation uses';
      const fix = helmUpgrade(operator, 'etcd.prefix=/NAME/');
      return [{ where: `deployment ${nameOf(operator)}`, problem, note, fix }];
    }),
};

const FULL: CheckFinding = {
  where: 'etcd',
  problem: 'etcd is full and rejects writes (alarm NOSPACE)',
  note: 'etcdctl needs the etcd address and certificates; if etcd stays full, see docs/help/runbook.md#when-etcd-is-full',
  fix: 'etcdctl defrag --cluster && etcdctl alarm disarm',
};

/** Explains why the store is unavailable to an operator. `affected` is the NAMESPACE/NAME of the operator's pod. */
function explainUnavailable(cluster: ClusterSnapshot, affected: string): Omit<CheckFinding, 'where'> {
  const isHere = ({ metadata }: WorkloadResource): boolean => affected.startsWith(`${metadata.namespace}/`);
  const problem = `etcd is not responding to ${affected}`;
  const [namespace, pod] = affected.split('/');
  const etcd = cluster.statefulSets.find((each) => isPart(each, 'etcd') && isHere(each));
  const operator = operatorsOf(cluster).find(isHere);
  const members = (operator && variableOf(operator, 'FLYBALL_ETCD'))?.split(',').length ?? 1;
  if (etcd !== undefined && (etcd.spec.replicas ?? 1) < members)
    return {
      problem: `${problem}, and is scaled to ${etcd.spec.replicas} of ${members} members`,
      fix: `kubectl scale statefulset/${etcd.metadata.name} -n ${namespace} --replicas=${members}`,
    };
  return {
    problem,
    note: `check the logs for the cause${orNetworkPolicy(cluster, namespace)}`,
    fix: etcd === undefined ? `kubectl logs ${pod} -n ${namespace} --tail=20` : logsOf(etcd, 'etcd'),
  };
}

/** Reports a pod that cannot be scheduled, usually because its volume claim is unbound. */
function findUnscheduled({ metadata: { name, namespace }, status }: PodResource): readonly CheckFinding[] {
  const scheduled = status?.conditions?.find(({ type }) => type === 'PodScheduled');
  if (scheduled?.status !== 'False') return [];
  const found = {
    where: `pod ${namespace}/${name}`,
    problem: `the pod cannot be scheduled: ${scheduled.message}`,
  };
  if (!/unbound.*PersistentVolumeClaims/.test(scheduled.message ?? ''))
    return [{ ...found, note: 'check the events for details', fix: warningsIn(namespace) }];
  return [
    {
      ...found,
      note: "if there is no default StorageClass, choose one from kubectl get storageclass; a claim's class cannot be changed once it is set",
      fix: `kubectl patch pvc data-${name} -n ${namespace} -p '{"spec":{"storageClassName":"CLASS"}}'`,
    },
  ];
}

const etcdNotPersistent: Check = {
  name: 'etcd-forgets',
  title:
    'etcd has no persistent volume: when its pod is deleted, budget usage and the audit record are lost.',
  severity: 'risk',
  find: ({ statefulSets }) =>
    statefulSets
      .filter((each) => isPart(each, 'etcd'))
      .filter(({ spec }) =>
        spec.template.spec.volumes?.some(({ name, emptyDir }) => name === 'data' && emptyDir),
      )
      .map((etcd) => ({
        where: `statefulset ${nameOf(etcd)}`,
        problem: 'etcd stores its data in an emptyDir',
        note: 'the fix starts with an empty etcd: budget usage and the audit record are lost, and agents must be restarted, unless you save a backup first and restore it afterwards (docs/kubernetes/backup.md)',
        // A volume cannot be added to an existing StatefulSet, and running operators reject an etcd that is suddenly
        // empty. The fix deletes the operator pods instead of rolling them, because a rollout would hang as long as an
        // old operator remains the publisher.
        fix: [
          `kubectl delete statefulset ${etcd.metadata.name} -n ${etcd.metadata.namespace} --cascade=foreground`,
          helmUpgrade(etcd, 'etcd.persistence.enabled=true'),
          `kubectl delete pod -n ${etcd.metadata.namespace} -l ${INSTANCE_LABEL}=${releaseOf(etcd)},${COMPONENT_LABEL}=operator`,
        ].join(' && '),
      })),
};

/** The tolerated clock skew. The API server records the time of a Lease update in whole seconds. */
const MAX_SKEW_MS = 10_000;

const clock: Check = {
  name: 'clock-off',
  title:
    "A node's clock is skewed: budget periods on that node start and end at the wrong time, and certificates are rejected.",
  severity: 'mistake',
  find: ({ nodeLeases }) =>
    nodeLeases.flatMap(({ metadata, spec }): CheckFinding[] => {
      const seenMs = Math.max(...(metadata.managedFields ?? []).map(({ time }) => Date.parse(time ?? '')));
      const skewMs = Date.parse(spec.renewTime ?? '') - seenMs;
      if (!(Math.abs(skewMs) > MAX_SKEW_MS)) return [];
      return [
        {
          where: `node ${metadata.name}`,
          problem: `the node's clock is ${Math.round(Math.abs(skewMs) / 1_000)} s ${skewMs > 0 ? 'ahead of' : 'behind'} the API server's`,
          fix: 'run a time synchronization service, such as chrony, on the node',
        },
      ];
    }),
};

export const INSTALLATION_CHECKS: readonly Check[] = [
  ...[
    missing,
    installedTwice,
    operatorNotReady,
    singleReplica,
    etcdUnhealthy,
    etcdForeign,
    etcdNotPersistent,
    clock,
  ],
];

function logsOf(part: WorkloadResource, component: 'operator' | 'etcd' | 'hub'): string {
  const selector = `${INSTANCE_LABEL}=${releaseOf(part)},${COMPONENT_LABEL}=${component}`;
  return `kubectl logs -n ${part.metadata.namespace} -l ${selector} --tail=20`;
}

function warningsIn(namespace: string | undefined): string {
  return `kubectl get events -n ${namespace} --field-selector type=Warning`;
}

function nameOf(operator: WorkloadResource | undefined): string {
  return `${operator?.metadata.namespace}/${operator?.metadata.name}`;
}
