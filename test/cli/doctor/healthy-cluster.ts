// A cluster in which nothing is wrong: one installation, and three agents under one policy.

import type { ClusterSnapshot } from '../../../cli/doctor/check.ts';
import type {
  EndpointSlice,
  PodResource,
  WebhookConfiguration,
  WorkloadResource,
} from '../../../cli/doctor/resources.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { crdOf } from '../../../core/policy/crd/crd.ts';
import { API_VERSION, POLICY_KINDS } from '../../../core/policy/description.ts';
import type { PodTraffic } from '../../../lib/wire/pod-traffic.ts';
import type { ControlView } from '../../../operator/control-view.ts';
import type { Resource } from '../../../operator/kube/api/resource.ts';

export const NOW_MS = Date.parse('2026-01-01T00:00:00Z');

const IMAGE = 'flyball.dev/flyball:0.1.0';
const STARTED = { restartCount: 0, image: '', imageID: '' };

function labelsOf(component: string) {
  return {
    'app.kubernetes.io/name': 'flyball',
    'app.kubernetes.io/instance': 'flyball',
    'app.kubernetes.io/component': component,
  };
}

/** A Deployment of an operator. */
export function operatorOf(
  namespace: string,
  replicas = 2,
  variables: Readonly<Record<string, string>> = {},
): WorkloadResource {
  const image = variables.FLYBALL_SIDECAR_IMAGE ?? IMAGE;
  const env = Object.entries({ FLYBALL_SIDECAR_IMAGE: image, ...variables }).map(([name, value]) => ({
    name,
    value,
  }));
  return {
    metadata: { name: 'flyball', namespace, labels: labelsOf('operator') },
    spec: { replicas, template: { spec: { containers: [{ name: 'operator', image, env }] } } },
  };
}

/** A Deployment of a hub. */
export function hubOf(readyReplicas: number): WorkloadResource {
  const metadata = { name: 'hub', namespace: 'flyball-hub', labels: labelsOf('hub') };
  return { ...operatorOf('flyball-hub', 1), metadata, status: { readyReplicas } };
}

/** The webhook configuration that points to the operators of a namespace. */
export function webhooksOf(namespace: string, failurePolicy = 'Fail'): WebhookConfiguration {
  const clientConfig = { service: { namespace, name: 'flyball' } };
  return {
    metadata: { name: 'flyball' },
    webhooks: [{ name: 'pods.flyball.dev', clientConfig, failurePolicy }],
  };
}

/** A running pod of Flyball itself. */
export function ownPod(component: 'operator' | 'etcd', ready = true): PodResource {
  return {
    metadata: { name: `flyball-${component}`, namespace: 'flyball', labels: labelsOf(component) },
    spec: { containers: [{ name: component, image: IMAGE }] },
    status: { phase: 'Running', containerStatuses: [{ ...STARTED, name: component, ready }] },
  };
}

/** Overrides for an agent's pod. */
export type AgentChange = {
  readonly namespace?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly image?: string;
  readonly hostNetwork?: boolean;
  readonly sidecar?: Partial<
    NonNullable<NonNullable<PodResource['status']>['initContainerStatuses']>[number]
  >;
};

/** A running agent with a sidecar. */
export function agentPod({ image = IMAGE, sidecar, ...change }: AgentChange = {}): PodResource {
  const bare = barePod(change);
  const status = { ...STARTED, name: 'flyball', ready: true, state: { running: {} }, ...sidecar };
  return {
    ...bare,
    spec: {
      ...bare.spec,
      initContainers: [{ name: 'flyball', restartPolicy: 'Always', image }],
    },
    status: { ...bare.status, initContainerStatuses: [status] },
  };
}

/** A running agent without a sidecar. */
export function barePod({
  namespace = 'agents',
  labels,
  hostNetwork = false,
}: AgentChange = {}): PodResource {
  const owner = { kind: 'ReplicaSet', name: 'review-5d8f', controller: true };
  return {
    metadata: {
      name: 'review-5d8f-x',
      namespace,
      ownerReferences: [owner],
      labels: { app: 'review', 'pod-template-hash': '5d8f', ...labels },
    },
    spec: { hostNetwork, containers: [{ name: 'agent', image: 'agent:1' }], nodeName: 'node0' },
    status: { phase: 'Running', podIP: '10.0.0.7' },
  };
}

/** A policy as the API server stores it. */
export function policyOf(name: string, spec: Resource, rest: Resource = {}): Resource {
  const metadata = { name, namespace: 'agents', generation: 1 };
  return { apiVersion: API_VERSION, kind: 'RateLimitPolicy', metadata, spec, ...rest };
}

/** A limit on the number of calls. */
export function limitOf(name: string, limit: number, more: Resource = {}): Resource {
  return { name, unit: 'Requests', rates: [{ limit, window: '1m' }], ...more };
}

export const SELECTOR = { matchLabels: { app: 'review' } };

const ENDPOINTS: EndpointSlice = {
  metadata: { name: 'flyball-x', namespace: 'flyball', labels: { 'kubernetes.io/service-name': 'flyball' } },
  endpoints: [{ conditions: { ready: true } }],
};

export const HEALTHY: ClusterSnapshot = {
  wallMs: NOW_MS,
  namespaces: [
    { metadata: { name: 'flyball', labels: { 'kubernetes.io/metadata.name': 'flyball' } } },
    {
      metadata: {
        name: 'agents',
        labels: { 'kubernetes.io/metadata.name': 'agents', 'flyball.dev/inject': 'enabled' },
      },
    },
  ],
  pods: [ownPod('operator'), ownPod('etcd'), agentPod()],
  deployments: [operatorOf('flyball')],
  statefulSets: [],
  otherWorkloads: [],
  endpointSlices: [ENDPOINTS],
  webhookConfigurations: [webhooksOf('flyball')],
  networkPolicies: [],
  resourceQuotas: [],
  limitRanges: [],
  nodeLeases: [
    {
      metadata: { name: 'node0', managedFields: [{ time: '2026-01-01T00:00:00Z' }] },
      spec: { renewTime: '2026-01-01T00:00:00.900000Z' },
    },
  ],
  definitions: POLICY_KINDS.map(crdOf),
  policies: [policyOf('review', { selector: SELECTOR, limits: [limitOf('calls', 600)] })],
  replicas: [replicaOf({ store: 'well' })],
};

/** A reachable replica. */
export function replicaOf({
  store,
  storeProblem,
  hub,
  overload,
  endsMs = NOW_MS + 5 * DAY_MS,
  distrust,
  missing = [],
  traffic,
}: {
  readonly store: ControlView['store'];
  readonly storeProblem?: string;
  readonly hub?: ControlView['hub'];
  readonly overload?: ControlView['overload'];
  readonly endsMs?: number;
  readonly distrust?: string;
  readonly missing?: readonly Pick<ControlView['missing'][number], 'namespace' | 'name' | 'missingMs'>[];
  readonly traffic?: PodTraffic;
}): ClusterSnapshot['replicas'][number] {
  // Only these fields of the view are read.
  return {
    pod: 'flyball/flyball-operator',
    control: {
      store,
      storeProblem,
      hub,
      overload,
      missing,
      replica: 'flyball-operator',
      replicas: [{ name: 'flyball-operator' }],
      sidecars: [{ namespace: 'agents', name: 'review-5d8f-x', traffic }],
    } as unknown as ControlView,
    certificate: { endsMs, distrust },
  };
}
