// Predicts the pods of a namespace after all its workloads have restarted, with and without their sidecars' resources.

import { boundsIn } from '../../operator/inject/namespace-bounds.ts';
import { POD_KEYS } from '../../operator/inject/pod-keys.ts';
import { SIDECAR } from '../../operator/inject/sidecar-container.ts';
import { fitSidecar, type NoRoom, type WantedResources } from '../../operator/inject/sidecar-resources.ts';
import type { ClusterSnapshot } from './check.ts';
import { byWorkload, livePods } from './components.ts';
import { decide } from './injection-checks.ts';
import type { PodResource, WorkloadResource } from './resources.ts';

/** The pods of one workload. */
export type PlannedPods = {
  readonly namespace: string;
  /** TYPE/NAME. */
  readonly workload: string;
  readonly count: number;
  /** Whether a rolling update starts a new pod before it ends an old one. */
  readonly surges: boolean;
  readonly withoutSidecar: PodResource['spec'];
  /** The same as `withoutSidecar` for pods that get none. */
  readonly withSidecar: PodResource['spec'];
  readonly noRoom?: NoRoom;
};

type Workload = Pick<PlannedPods, 'workload' | 'count' | 'surges'> & { readonly pod: PodResource };

/** Deployments and StatefulSets are counted by their templates, other workloads by their current pods. */
export function plannedPods(
  cluster: ClusterSnapshot,
  namespace: string,
  wanted: WantedResources,
): PlannedPods[] {
  const isHere = ({ metadata }: PodResource | WorkloadResource): boolean => metadata.namespace === namespace;
  const declared = [
    ...cluster.deployments.filter(isHere).map((each) => ofTemplate('deployment', each)),
    ...cluster.statefulSets.filter(isHere).map((each) => ofTemplate('statefulset', each)),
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

function ofTemplate(type: 'deployment' | 'statefulset', { metadata, spec }: WorkloadResource): Workload {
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
