// Checks that LimitRanges and ResourceQuotas have room for sidecars, before a pod is denied.

import { readSettings } from '../../lib/runtime/settings.ts';
import { INJECTION_SETTINGS } from '../../operator/inject/injection-settings.ts';
import {
  boundsIn,
  type NamespaceBounds,
  QUOTA_NAMES,
  type QuotaScope,
  type ResourceQuota,
  scopesOf,
} from '../../operator/inject/namespace-bounds.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { amountsOf, qosClassOf } from '../../operator/inject/pod-resources.ts';
import { readAmount, writeAmount } from '../../operator/inject/quantity.ts';
import { SIDECAR } from '../../operator/inject/sidecar-container.ts';
import { fitSidecar, type NoRoom, type WantedResources } from '../../operator/inject/sidecar-resources.ts';
import type { Check, CheckFinding, ClusterSnapshot } from './check.ts';
import { byWorkload, livePods, operatorsOf, variableOf } from './components.ts';
import { decide } from './injection-checks.ts';
import type { PodResource, WorkloadResource } from './resources.ts';

const rangeWithoutRoom: Check = {
  name: 'limit-range-without-room',
  title: "A LimitRange maximum is too low to fit a sidecar: the workload's next pod will be rejected.",
  severity: 'mistake',
  find: (cluster) =>
    plannedIn(cluster, cluster.limitRanges).flatMap(({ namespace, workload, noRoom }) =>
      noRoom === undefined
        ? []
        : {
            where: `limitrange ${namespace}/${noRoom.limitRange}`,
            problem: `${noRoom.problem} of ${workload}`,
            fix: noRoom.fix,
          },
    ),
};

const quotaWithoutRoom: Check = {
  name: 'quota-without-room',
  title:
    'A ResourceQuota has room for the pods of its namespace, but not for their sidecars: new pods are denied, or a rolling update stalls.',
  severity: 'mistake',
  find: (cluster) => {
    const planned = plannedIn(cluster, cluster.resourceQuotas);
    return cluster.resourceQuotas.flatMap((quota) => {
      const { namespace } = quota.metadata;
      const here = planned.filter((each) => each.namespace === namespace);
      return findShortage(quota, here, boundsIn(namespace, cluster));
    });
  },
};

export const QUOTA_CHECKS: readonly Check[] = [rangeWithoutRoom, quotaWithoutRoom];

/** The pods of one workload. */
type PlannedPods = {
  readonly namespace: string;
  /** The workload, as TYPE/NAME. */
  readonly workload: string;
  readonly count: number;
  /** Whether a rolling update starts a new pod before it terminates an old one. */
  readonly surges: boolean;
  readonly withoutSidecar: PodResource['spec'];
  /** The pod spec after injection. Equal to `withoutSidecar` for pods that are not injected. */
  readonly withSidecar: PodResource['spec'];
  readonly noRoom?: NoRoom;
};

type Workload = Pick<PlannedPods, 'workload' | 'count' | 'surges'> & { readonly pod: PodResource };

/**
 * Returns the planned pods in every namespace that contains one of these LimitRanges or ResourceQuotas. Returns an
 * empty list if Flyball is not installed.
 */
function plannedIn(
  cluster: ClusterSnapshot,
  objects: ClusterSnapshot['limitRanges' | 'resourceQuotas'],
): readonly PlannedPods[] {
  const [operator] = operatorsOf(cluster);
  if (operator === undefined) return [];
  const env = { get: (name: string) => variableOf(operator, name) };
  const read = readSettings(INJECTION_SETTINGS, { flag: { get: () => undefined }, env });
  if (read.kind === 'invalid') return [];
  const namespaces = new Set(objects.map(({ metadata }) => metadata.namespace ?? ''));
  return [...namespaces].flatMap((namespace) => plannedPods(cluster, namespace, read.settings));
}

/** Finds the quota resources that sidecars would push over their limit, and reports them all in one finding. */
function findShortage(
  quota: ResourceQuota,
  planned: readonly PlannedPods[],
  bounds: NamespaceBounds,
): CheckFinding[] {
  const short = Object.entries(QUOTA_NAMES).flatMap(([name, [resource, side]]) => {
    const hard = readAmount(resource, quota.spec.hard?.[name]) ?? Infinity;
    const countOf = (spec: PodResource['spec']): number =>
      scopesOf(quota).every((scope) => isInScope(scope, spec, bounds))
        ? amountsOf(spec, resource, bounds).total[side]
        : 0;
    const before = demandOf(planned, ({ withoutSidecar }) => countOf(withoutSidecar));
    const after = demandOf(planned, ({ withSidecar }) => countOf(withSidecar));
    // Require room for a rolling update only if the quota had that room without sidecars.
    const needed = before.rolling <= hard ? after.rolling : after.steady;
    if (before.steady > hard || needed <= hard) return [];
    return [{ name, hard: writeAmount(resource, hard), needed: writeAmount(resource, needed) }];
  });
  if (short.length === 0) return [];
  const { name, namespace } = quota.metadata;
  const patch = { spec: { hard: Object.fromEntries(short.map((each) => [each.name, each.needed])) } };
  const amounts = short.map((each) => `${each.needed} of ${each.name}, but the quota allows ${each.hard}`);
  return [
    {
      where: `resourcequota ${namespace}/${name}`,
      problem: `including sidecars, the pods need ${amounts.join('; ')}`,
      fix: `kubectl patch resourcequota ${name} -n ${namespace} --type merge -p '${JSON.stringify(patch)}'`,
    },
  ];
}

/** Returns the total demand of all pods, both in the steady state and during a rolling update, which adds one pod. */
function demandOf(planned: readonly PlannedPods[], amountOf: (pods: PlannedPods) => number) {
  const steady = planned.reduce((sum, pods) => sum + pods.count * amountOf(pods), 0);
  return { steady, rolling: steady + Math.max(0, ...planned.filter(({ surges }) => surges).map(amountOf)) };
}

/** Mirrors `podMatchesScopeFunc` in pkg/quota/v1/evaluator/core/pods.go of Kubernetes. */
function isInScope(
  { scopeName, operator, values = [] }: QuotaScope,
  spec: PodResource['spec'],
  bounds: NamespaceBounds,
): boolean {
  const { activeDeadlineSeconds, priorityClassName } = spec;
  switch (scopeName) {
    case 'Terminating':
      return activeDeadlineSeconds !== undefined;
    case 'NotTerminating':
      return activeDeadlineSeconds === undefined;
    case 'NotBestEffort':
      return qosClassOf(spec, bounds) !== 'BestEffort';
    case 'PriorityClass':
      if (operator === 'In' || operator === 'NotIn')
        return values.some((value) => value === priorityClassName) === (operator === 'In');
      return (priorityClassName !== undefined) === (operator === 'Exists');
    default:
      return false;
  }
}

/** Deployments and StatefulSets are counted by their templates, other workloads by their current pods. */
function plannedPods(cluster: ClusterSnapshot, namespace: string, wanted: WantedResources): PlannedPods[] {
  const isHere = ({ metadata }: PodResource | WorkloadResource): boolean => metadata.namespace === namespace;
  const declared = [
    ...cluster.deployments.filter(isHere).map((each) => toWorkload('deployment', each)),
    ...cluster.statefulSets.filter(isHere).map((each) => toWorkload('statefulset', each)),
  ];
  const others = byWorkload(livePods(cluster).filter(isHere))
    .filter(({ workload }) => !declared.some((each) => each.workload === workload))
    .map(({ workload, pods }): Workload => ({ workload, count: pods.length, surges: false, pod: pods[0] }));
  return [...declared, ...others].map(({ pod, ...workload }) => ({
    namespace,
    ...workload,
    ...specsOf(cluster, pod, wanted),
  }));
}

function toWorkload(type: 'deployment' | 'statefulset', { metadata, spec }: WorkloadResource): Workload {
  const { replicas = 1, strategy, template } = spec;
  const { labels, annotations } = template.metadata ?? {};
  const mayGrow =
    strategy?.type !== 'Recreate' && Number.parseInt(`${strategy?.rollingUpdate?.maxSurge}`, 10) !== 0;
  return {
    workload: `${type}/${metadata.name}`,
    count: replicas,
    surges: type === 'deployment' && replicas > 0 && mayGrow,
    pod: {
      metadata: { ...metadata, labels: labels ?? {}, annotations: annotations ?? {} },
      spec: template.spec,
    },
  };
}

function specsOf(
  cluster: ClusterSnapshot,
  pod: PodResource,
  wanted: WantedResources,
): Pick<PlannedPods, 'withoutSidecar' | 'withSidecar' | 'noRoom'> {
  const { spec, metadata } = pod;
  const initContainers = (spec.initContainers ?? []).filter(({ name }) => name !== SIDECAR);
  const asItIs = { withoutSidecar: { ...spec, initContainers }, withSidecar: spec };
  if (decide(cluster, pod).kind !== 'injected') return asItIs;
  const cpuLimit = metadata.annotations?.[POD_KEYS.cpuLimit.key] ?? wanted.cpuLimit;
  const fitted = fitSidecar(spec, { ...wanted, cpuLimit }, boundsIn(metadata.namespace, cluster));
  if (fitted.kind === 'no-room') return { ...asItIs, noRoom: fitted };
  const sidecar = { name: SIDECAR, restartPolicy: 'Always', resources: fitted.sidecar };
  const resources = fitted.patch[0]?.value ?? null;
  return { ...asItIs, withSidecar: { ...spec, resources, initContainers: [sidecar, ...initContainers] } };
}
