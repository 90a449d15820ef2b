// Reads the cluster snapshot that the doctor checks use. It makes no changes to the cluster.

import { connect } from 'node:tls';
import { getView } from '../../lib/admin/view-client.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import type { ControlView } from '../../operator/control-view.ts';
import type { Resource } from '../../operator/kube/api/resource.ts';
import type { NetworkPolicy } from '../../operator/kube/pods/control-route.ts';
import type { ClusterSnapshot, ReplicaReport } from '../doctor/check.ts';
import { OPERATOR_PORTS, operatorPods, operatorsOf } from '../doctor/components.ts';
import type {
  EndpointSlice,
  LabelledResource,
  LimitRange,
  NodeLease,
  PodResource,
  ResourceQuota,
  TemplateOwner,
  WebhookConfiguration,
  WorkloadResource,
} from '../doctor/resources.ts';
import { unconnectedPods } from '../doctor/sidecar-checks.ts';
import { configurationOf } from '../doctor/webhook-checks.ts';
import type { Kubectl } from './kubectl.ts';
import { describeMissingRights } from './missing-rights.ts';
import { type PortForward, withPortForward } from './port-forward.ts';

const TYPES = [
  ...['namespaces', 'pods', 'deployments.apps', 'statefulsets.apps', 'endpointslices.discovery.k8s.io'],
  ...['networkpolicies.networking.k8s.io', 'mutatingwebhookconfigurations.admissionregistration.k8s.io'],
  'customresourcedefinitions.apiextensions.k8s.io',
];

const QUOTA_TYPES = ['resourcequotas', 'limitranges'];

const OTHER_WORKLOAD_TYPES = ['daemonsets.apps', 'jobs.batch', 'cronjobs.batch'];

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';

const GROUP = '.flyball.dev';

/**
 * A snapshot reading. If the input for a group of checks could not be read, `skipped` contains a message about that
 * group.
 */
export type SnapshotReading = { readonly cluster: ClusterSnapshot; readonly skipped: readonly string[] };

/**
 * Reads the snapshot.
 *
 * @throws Problem if kubectl cannot read TYPES or the policies. Everything else is optional.
 */
export async function readSnapshot(kubectl: Kubectl): Promise<SnapshotReading> {
  const skipped = new Set<string>();
  const skip = (checks: string, error: unknown): readonly never[] => {
    const rights = describeMissingRights(error);
    const cause = rights === undefined ? toProblem(error).message : `missing permission to ${rights}`;
    skipped.add(`skipped the checks of ${checks}: ${cause}`);
    return [];
  };
  const [required, quotas, otherWorkloads, nodeLeases] = await Promise.all([
    kubectl.list<Resource & LabelledResource>(TYPES),
    kubectl.list<Resource & LabelledResource>(QUOTA_TYPES).catch((error) => skip('quotas', error)),
    kubectl
      .list<TemplateOwner>(OTHER_WORKLOAD_TYPES)
      .catch((error) => skip('DaemonSets, Jobs and CronJobs', error)),
    readNodeLeases(kubectl).catch((error) => skip("the nodes' clocks", error)),
  ]);
  const found = [...required, ...quotas];
  // The cast is safe: the API server sets `kind`.
  const ofKind = <Item>(kind: string) =>
    found.filter((each) => each.kind === kind) as readonly unknown[] as readonly Item[];
  const definitions = ofKind<Resource & LabelledResource>('CustomResourceDefinition').filter(({ metadata }) =>
    metadata.name.endsWith(GROUP),
  );
  const cluster = {
    wallMs: createClock().wallMs(),
    namespaces: ofKind<LabelledResource>('Namespace'),
    pods: ofKind<PodResource>('Pod'),
    deployments: ofKind<WorkloadResource>('Deployment'),
    statefulSets: ofKind<WorkloadResource>('StatefulSet'),
    otherWorkloads,
    endpointSlices: ofKind<EndpointSlice>('EndpointSlice'),
    webhookConfigurations: ofKind<WebhookConfiguration>('MutatingWebhookConfiguration'),
    networkPolicies: ofKind<NetworkPolicy>('NetworkPolicy'),
    resourceQuotas: ofKind<ResourceQuota>('ResourceQuota'),
    limitRanges: ofKind<LimitRange>('LimitRange'),
    nodeLeases,
    definitions,
    policies:
      definitions.length === 0
        ? []
        : await kubectl.list<Resource>(definitions.map(({ metadata }) => metadata.name)),
  };
  const replicas = await fetchReplicas(kubectl, cluster, (error) => {
    // Report only missing permissions here. If an operator is down, other checks explain why.
    if (describeMissingRights(error) !== undefined) skip('etcd, certificates and connected sidecars', error);
  });
  // If a pod looks disconnected, list the pods again, because it may simply have finished since the first listing.
  const isSuspect = unconnectedPods({ ...cluster, replicas }).length > 0;
  const pods = isSuspect ? await kubectl.list<PodResource>(['pods']) : cluster.pods;
  return { cluster: { ...cluster, pods, replicas }, skipped: [...skipped] };
}

async function readNodeLeases(kubectl: Kubectl): Promise<readonly NodeLease[]> {
  // Use the raw response, because only it includes `managedFields`, which contains the API server's timestamps.
  const text = await kubectl.run('get', '--raw', LEASES);
  return (JSON.parse(text) as { readonly items: readonly NodeLease[] }).items;
}

type Readable = Omit<ClusterSnapshot, 'replicas'>;

/** Queries each operator. An unreachable operator is omitted from the result and reported to `onError`. */
async function fetchReplicas(
  kubectl: Kubectl,
  cluster: Readable,
  onError: (error: unknown) => void,
): Promise<readonly ReplicaReport[]> {
  const pending = operatorsOf(cluster).flatMap((operator) => {
    const { webhooks = [] } = configurationOf(cluster, operator) ?? {};
    const trusts = webhooks.map(({ clientConfig: { caBundle = '', service } }) => ({
      ca: Buffer.from(caBundle, 'base64').toString(),
      servername: `${service?.name}.${service?.namespace}.svc`,
    }));
    return operatorPods(cluster, operator).map(({ metadata: { namespace, name }, spec }) => {
      const named = spec.containers[0]?.ports?.find((port) => port.name === 'webhook');
      const webhookPort = named?.containerPort ?? OPERATOR_PORTS.webhook;
      return withPortForward(
        kubectl,
        { namespace, name, ports: [OPERATOR_PORTS.health, webhookPort] },
        async (forward): Promise<ReplicaReport> => ({
          pod: `${namespace}/${name}`,
          control: await fetchControlView(forward),
          certificate: await judgeCertificate(forward.addressOf(webhookPort), trusts),
        }),
      );
    });
  });
  const results = await Promise.allSettled(pending);
  for (const result of results) if (result.status === 'rejected') onError(result.reason);
  return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
}

async function fetchControlView(forward: PortForward): Promise<ControlView | undefined> {
  const pending = await getView(forward.addressOf(OPERATOR_PORTS.health), '/v1/control');
  // The cast is safe: only the operator listens on this port.
  return pending.kind === 'answered' ? (pending.body as ControlView) : undefined;
}

type Trust = { readonly ca: string; readonly servername: string };

const TIMEOUT_MS = 5_000;

/**
 * Performs a TLS handshake for each webhook, as the API server would. If there is no webhook, only the certificate's
 * expiry is read.
 */
async function judgeCertificate(
  forwarded: URL,
  trusts: readonly Trust[],
): Promise<ReplicaReport['certificate']> {
  const port = Number(forwarded.port);
  const seen = await Promise.all(
    (trusts.length === 0 ? [undefined] : trusts).map((trust) => handshake(port, trust)),
  );
  return seen.find((each) => each?.distrust !== undefined) ?? seen[0];
}

function handshake(port: number, trust: Trust | undefined): Promise<ReplicaReport['certificate']> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false, ...trust });
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy());
    socket.once('secureConnect', () => {
      const endsMs = Date.parse(socket.getPeerCertificate().valid_to);
      const error = socket.authorizationError as unknown; // The value is an error code, despite its declared type.
      resolve({ endsMs, distrust: socket.authorized || trust === undefined ? undefined : String(error) });
      socket.destroy();
    });
    socket.once('error', () => resolve(undefined));
    socket.once('close', () => resolve(undefined));
  });
}
