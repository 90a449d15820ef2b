// Finds Flyball's components and the governed pods in a cluster, and builds commands that change them.

import type { Fences } from '../../operator/kube/fence-settings.ts';
import { OPERATOR_SETTINGS } from '../../operator/kube/operator-settings.ts';
import { enforcerOf, enforcerStatusOf, isGateway } from '../../operator/kube/pods/gateway-pod.ts';
import { workloadOf } from '../../operator/kube/pods/pod-workload.ts';
import type { ClusterSnapshot } from './check.ts';
import type {
  ContainerStatus,
  LabelledResource,
  PodResource,
  WebhookConfiguration,
  WorkloadResource,
} from './resources.ts';

/** The ports of an operator, as the chart sets them. */
export const OPERATOR_PORTS = { health: 15_592, webhook: 15_594 } as const;

/** Labels that the chart puts on every resource. */
const NAME_LABEL = 'app.kubernetes.io/name';
export const INSTANCE_LABEL = 'app.kubernetes.io/instance';
export const COMPONENT_LABEL = 'app.kubernetes.io/component';

/**
 * Returns the operator Deployments, one per installation, oldest first. Labels alone are not trusted, because any user
 * who can create a Deployment can give it Flyball's labels. So if some of the Deployments are in a namespace that a
 * webhook configuration points to, only those are returned.
 */
export function operatorsOf({
  deployments,
  webhookConfigurations,
}: Pick<ClusterSnapshot, 'deployments' | 'webhookConfigurations'>): readonly WorkloadResource[] {
  const createdOf = ({ metadata }: WorkloadResource): string => metadata.creationTimestamp ?? '';
  const found = deployments
    .filter((each) => isPart(each, 'operator'))
    .toSorted((a, b) => createdOf(a).localeCompare(createdOf(b)));
  const asked = new Set(webhookConfigurations.filter(isOurs).flatMap(placesOf));
  const real = found.filter(({ metadata }) => asked.has(metadata.namespace));
  return real.length > 0 ? real : found;
}

/** Whether the configuration contains a Flyball webhook. */
export function isOurs({ webhooks = [] }: WebhookConfiguration): boolean {
  return webhooks.some(({ name }) => name.endsWith('.flyball.dev'));
}

function placesOf({ webhooks = [] }: WebhookConfiguration): readonly (string | undefined)[] {
  return webhooks.map(({ clientConfig }) => clientConfig.service?.namespace);
}

/** Whether the resource has the labels of this Flyball component. */
export function isPart({ metadata }: LabelledResource, component: 'operator' | 'etcd' | 'hub'): boolean {
  const { labels = {} } = metadata;
  return labels[NAME_LABEL] === 'flyball' && labels[COMPONENT_LABEL] === component;
}

/** Returns the value of an environment variable in the operator's container. */
export function variableOf({ spec }: WorkloadResource, name: string): string | undefined {
  return spec.template.spec.containers[0]?.env?.find((variable) => variable.name === name)?.value;
}

/** The `helm upgrade` command for an installation, optionally with one changed value. */
export function helmUpgrade(part: WorkloadResource, value?: string): string {
  const change = value === undefined ? '' : ` --set ${value}`;
  return `helm upgrade ${releaseOf(part)} helm/flyball -n ${part.metadata.namespace} --reuse-values${change}`;
}

/** The helm release that a component belongs to. */
export function releaseOf({ metadata }: LabelledResource): string {
  return metadata.labels?.[INSTANCE_LABEL] ?? metadata.name;
}

/** The install command, as documented in docs/kubernetes/install.md#the-chart. */
export const INSTALL =
  'helm install flyball helm/flyball --namespace flyball --create-namespace --wait ' +
  '--set image.repository=REGISTRY/flyball';

/** The pods that are running or pending, and are not being deleted. */
export function livePods({ pods }: Pick<ClusterSnapshot, 'pods'>): readonly PodResource[] {
  return pods.filter(
    ({ metadata, status }) =>
      metadata.deletionTimestamp === undefined && status?.phase !== 'Succeeded' && status?.phase !== 'Failed',
  );
}

/** The pods of an operator's Deployment. */
export function operatorPods(
  cluster: Pick<ClusterSnapshot, 'pods'>,
  { metadata }: WorkloadResource,
): readonly PodResource[] {
  return livePods(cluster).filter(
    (pod) =>
      isPart(pod, 'operator') &&
      pod.metadata.namespace === metadata.namespace &&
      pod.metadata.labels?.[INSTANCE_LABEL] === metadata.labels?.[INSTANCE_LABEL],
  );
}

/** A pod with a sidecar, or a replica of a gateway. */
export type GovernedPod = {
  readonly pod: PodResource;
  readonly image: string;
  readonly status: ContainerStatus | undefined;
};

/** The live pods with an injected sidecar. */
export function governedPods(cluster: Pick<ClusterSnapshot, 'pods'>): readonly GovernedPod[] {
  return enforcingPods(cluster).filter(({ pod }) => !isGateway(pod));
}

/** The live replicas of gateways. Helm upgrades and removes them. */
export function gatewayPods(cluster: Pick<ClusterSnapshot, 'pods'>): readonly GovernedPod[] {
  return enforcingPods(cluster).filter(({ pod }) => isGateway(pod));
}

/** The live pods that enforce policies: `governedPods` and `gatewayPods`. */
export function enforcingPods(cluster: Pick<ClusterSnapshot, 'pods'>): readonly GovernedPod[] {
  return livePods(cluster).flatMap((pod) => {
    const sidecar = enforcerOf(pod);
    if (sidecar === undefined) return [];
    const { image = '' } = sidecar as { readonly image?: string };
    return [{ pod, image, status: enforcerStatusOf(pod) }];
  });
}

/** Pods of one workload. */
export type PodGroup = {
  readonly namespace: string;
  /** The workload, as TYPE/NAME. */
  readonly workload: string;
  readonly pods: readonly [PodResource, ...PodResource[]];
};

export function byWorkload(pods: readonly PodResource[]): readonly PodGroup[] {
  const groups = new Map<string, PodGroup>();
  for (const pod of pods) {
    const { namespace = '' } = pod.metadata;
    const workload = workloadOf(pod);
    const known = groups.get(`${namespace}/${workload}`);
    groups.set(`${namespace}/${workload}`, {
      namespace,
      workload,
      pods: known === undefined ? [pod] : [...known.pods, pod],
    });
  }
  return [...groups.values()];
}

/**
 * Returns the kubectl command that restarts a workload's pods. A pod without an owner is deleted and recreated. If the
 * workload does not support `rollout restart`, its pods are deleted and their owner replaces them.
 */
export function restartOf({ namespace, workload, pods }: PodGroup): string {
  if (/^(?:deployment|statefulset|daemonset)\//.test(workload))
    return `kubectl rollout restart ${workload} -n ${namespace}`;
  return workload.startsWith('pod/')
    ? `kubectl get ${workload} -n ${namespace} -o json | kubectl replace --force -f -`
    : `kubectl delete pod ${pods.map(({ metadata }) => metadata.name).join(' ')} -n ${namespace}`;
}

/**
 * Returns a hint that a NetworkPolicy may be blocking traffic between these namespaces. Returns '' if the namespaces
 * have no NetworkPolicy. The hint is appended to a finding's note.
 */
export function orNetworkPolicy(
  { networkPolicies }: Pick<ClusterSnapshot, 'networkPolicies'>,
  ...namespaces: readonly (string | undefined)[]
): string {
  const found = networkPolicies.find(({ metadata }) => namespaces.includes(metadata.namespace));
  if (found === undefined) return '';
  return `; a NetworkPolicy in ${found.metadata.namespace} may be blocking traffic: docs/kubernetes/security.md#networkpolicies`;
}

/** Formats a pod count, such as `1 pod` or `3 pods`. */
export function countPods({ length }: readonly unknown[]): string {
  return length === 1 ? '1 pod' : `${length} pods`;
}

/**
 * Estimates the current time in the cluster, because the local clock may be wrong. Uses the time at which the API
 * server recorded the latest node heartbeat.
 */
export function clusterTimeOf({ nodeLeases, wallMs }: ClusterSnapshot): number {
  const times = nodeLeases.flatMap(({ metadata }) => metadata.managedFields ?? []);
  return times.reduce((newest, { time = '' }) => Math.max(newest, Date.parse(time) || 0), 0) || wallMs;
}

/** The fenced namespaces, as the chart has told them to the operators. */
export function fencesOf(cluster: ClusterSnapshot): Fences {
  const { env, parser } = OPERATOR_SETTINGS.fences;
  const [operator] = operatorsOf(cluster);
  const parsed = parser.parse((operator && variableOf(operator, env)) ?? '{}');
  return parsed.kind === 'valid' ? parsed.value : new Map();
}
