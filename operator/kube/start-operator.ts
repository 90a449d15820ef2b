// Starts an operator: a control plane replica for the policies and sidecars of a cluster, plus the admission webhooks.
// ../policy-flow.ts describes how a policy gets from `kubectl apply` to the sidecars.

import { mapOf } from '../../core/common/plain-value.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { createInstruments } from '../../lib/runtime/instruments.ts';
import { createLifecycle, type Lifecycle } from '../../lib/runtime/lifecycle.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { OtlpSettings } from '../../lib/runtime/otlp/otlp-settings.ts';
import { egressFromEnv } from '../../lib/runtime/outbound/egress.ts';
import { createTelemetry, type Telemetry } from '../../lib/runtime/telemetry.ts';
import { toEtcdSources } from '../certificate-metrics.ts';
import type { InjectionSettings } from '../inject/injection-settings.ts';
import { InstallationStore } from '../membership/installation-store.ts';
import { nameOf } from '../sidecars/sidecar-hello.ts';
import { REPLICA_STOP_MS, type ReplicaParts, type RunningReplica, startReplica } from '../start-replica.ts';
import type { EtcdAddress } from '../store/etcd-client.ts';
import { createEtcdStore } from '../store/etcd-store.ts';
import type { Store } from '../store/store.ts';
import { recordAdminEvent } from './admin/admin-events.ts';
import { AdminRequests } from './admin/admin-requests.ts';
import { serveWebhooks, WEBHOOKS_STOP_MS, type WebhookParts } from './admission/webhooks.ts';
import type { ApiAddress } from './api/api-address.ts';
import { ApiClient } from './api/api-client.ts';
import { Events } from './api/events.ts';
import { checkCluster, serveStartProbes } from './api/probes.ts';
import { repeat } from './api/repeat.ts';
import { conditionOf } from './api/resource.ts';
import { Certificates } from './certificates/certificates.ts';
import { EtcdCertificates } from './certificates/etcd-certificates.ts';
import { readOwner } from './certificates/owner-reference.ts';
import { FenceWatch } from './fence/fence-watch.ts';
import { OPERATOR_METRICS, type OperatorMetrics } from './metrics.ts';
import type { OperatorSettings } from './operator-settings.ts';
import { OUTAGE_CHECK_MS, OutageReadiness } from './outage-readiness.ts';
import { createClusterPage } from './page/cluster-page.ts';
import { isMemberAt } from './peer-health.ts';
import { AgentEvents } from './pods/agent-events.ts';
import { ClusterWatch } from './pods/cluster-watch.ts';
import { findDead } from './pods/dead-pods.ts';
import { reportHiddenControl } from './pods/hidden-control.ts';
import { reportIgnoredAnnotations } from './pods/ignored-annotations.ts';
import { PodAccess } from './pods/pod-access.ts';
import { PodIdentities } from './pods/pod-identity.ts';
import { ClusterPolicies } from './policies/cluster-policies.ts';
import { Deletions } from './policies/deletions.ts';
import { checkRights } from './rights.ts';
import { PolicyWarnings } from './status/policy-warnings.ts';
import { startStatus } from './status/start-status.ts';
import { observeUnreadyPolicies } from './status/unready-policies.ts';
import { recordWriteOff } from './status/write-off-event.ts';

export type OperatorParts = {
  readonly clock: Clock;
  readonly settings: OperatorSettings & ApiAddress & { readonly name: string };
  readonly injection: InjectionSettings;
  readonly etcd: EtcdAddress;
  readonly log: Log;
};

const CLOSE_GRACE_MS = 5_000;

/** The interval between two searches for dead pods. */
const DEAD_SEARCH_MS = 2_500;

/** The interval between two searches for old admin requests. */
const ADMIN_SWEEP_MS = 30_000;

/** The dependencies that all parts share. */
type Foundation = Pick<WebhookParts, 'client' | 'clock' | 'log' | 'lifecycle'>;

/**
 * Starts an operator.
 *
 * @throws Problem if it cannot use the API server, or the system error if it cannot listen.
 */
export async function startOperator(
  parts: OperatorParts,
): Promise<Pick<RunningReplica, 'address' | 'close'>> {
  const lifecycle = createLifecycle(parts.clock);
  const close = async (): Promise<void> => {
    for (const { name, error } of await lifecycle.stop(WEBHOOKS_STOP_MS + REPLICA_STOP_MS + CLOSE_GRACE_MS))
      parts.log.error('shutdown failed', { name, error });
  };
  try {
    const client = await ApiClient.open(parts.settings);
    lifecycle.onStop('API client', () => client.close(), CLOSE_GRACE_MS);
    const onBusy = (durationMs: number): void =>
      parts.log.warn('the API server is busy: delaying startup', { durationMs });
    return {
      address: await client.withUnlimitedRetries(() => start(parts, client, lifecycle), onBusy),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

async function start(parts: OperatorParts, client: ApiClient, lifecycle: Lifecycle): Promise<string> {
  const { settings, clock, log } = parts;
  const foundation = { client, clock, log, lifecycle };
  const endStartProbes = await serveStartProbes(settings.health, foundation);
  await checkRights(client, settings);
  const { address, etcdCertificates } = await toOwnEtcd(parts.etcd, settings, foundation);
  const certificates = await openCertificates(settings, foundation);
  const store = await openStore(address, settings, foundation);
  const { policies, watch, ...watches } = openWatches(settings, store, certificates, foundation);
  const owner = await readOwner(client, settings.service);
  const access = new PodAccess(certificates, new PodIdentities(client), clock);
  const events = new Events(client, clock, log);
  const { telemetry, metrics } = await openMetrics(parts, foundation);
  const adminRequests = openAdminRequests(watch, foundation);
  const warnings = new PolicyWarnings(watch, clock);
  // The webhooks start first: a replica must not become ready before it serves them.
  const known = { ...watches, policies, watch, certificates, owner, access, warnings, events, metrics };
  const webhookParts = { ...parts, ...foundation, ...known, etcdCertificates, adminRequests };
  const stopWebhooks = await serveWebhooks(webhookParts);
  const page = toPage(settings, { ...foundation, store, certificates, watch });
  const readiness = new OutageReadiness({ client, log, settings, policies, isMemberAt });
  await endStartProbes();
  const replica = await startReplica(
    { ...settings, actor: 'kubernetes', isOnCluster: true },
    {
      store,
      access,
      clock,
      log,
      telemetry,
      page,
      certificates: { ...certificates.sources, ...toEtcdSources(address, etcdCertificates) },
      source: policies,
      podLabels: watch,
      policiesRead: () => undefined,
      ...toPodLists(watch, settings),
      checks: (state) => [...readiness.checksOf(state), checkCluster([watch, policies])],
      onBudgetLoss: (loss) => recordWriteOff(events, policies.resources, loss),
      ...toAgentHooks(new AgentEvents(events, clock), watch),
      onAdminEvent: (event) => recordAdminEvent(events, settings.namespace, event),
    },
  );
  lifecycle.onStop('replica', () => replica.close(), REPLICA_STOP_MS);
  adminRequests.admin = replica.admin;
  warnings.history = replica.admin;
  followOutages(readiness, replica, foundation);
  observePolicies(metrics, policies);
  freeDeadPods(replica, watch, foundation);
  reportHiddenControl({ ...foundation, settings, events, watch, state: () => replica.state }, lifecycle);
  reportIgnoredAnnotations({ clock, events, watch, state: () => replica.state }, lifecycle);
  startStatus({ ...foundation, ...known, store, replica }, lifecycle);
  // The webhooks also stop first, because their handlers need the replica, its store and the watches.
  lifecycle.onStop('webhooks', stopWebhooks, WEBHOOKS_STOP_MS);
  return replica.address;
}

function toAgentHooks(
  events: AgentEvents,
  watch: ClusterWatch,
): Pick<ReplicaParts, 'workloadOf' | 'onRunaway' | 'onActivity'> {
  return {
    workloadOf: (sidecar) => watch.pods.get(nameOf(sidecar))?.workload?.owner,
    onRunaway: (namespace, report, sidecar) => events.recordRunaway(namespace, report, sidecar),
    onActivity: (sidecar, agents) => events.recordActivity(sidecar, agents),
  };
}

async function openMetrics(
  parts: OperatorParts,
  foundation: Foundation,
): Promise<{ readonly telemetry: Telemetry; readonly metrics: OperatorMetrics }> {
  const telemetry = createTelemetry(foundation.clock);
  const metrics = createInstruments(OPERATOR_METRICS, telemetry);
  await exportOwnMetrics(parts, telemetry, foundation);
  return { telemetry, metrics };
}

function openWatches(
  { fences }: OperatorSettings,
  store: Store,
  certificates: Certificates,
  { client, clock, log, lifecycle }: Foundation,
): Pick<WebhookParts, 'deletions' | 'policies' | 'watch'> & { readonly fences: FenceWatch } {
  const deletions = new Deletions(store);
  const policies = new ClusterPolicies(client, deletions, { clock, log }, () => certificates.secrets);
  const watch = new ClusterWatch(client, log, clock);
  // Once the replica has started, it closes the store and the policies itself.
  lifecycle.onStop('store', () => store.close(), CLOSE_GRACE_MS);
  lifecycle.onStop('cluster policies', () => policies.close(), 0);
  lifecycle.onStop('cluster watch', () => watch.close(), 0);
  return {
    deletions,
    policies,
    watch,
    fences: new FenceWatch(fences, { client, certificates, clock, log, lifecycle }),
  };
}

function toPodLists(
  watch: ClusterWatch,
  settings: OperatorSettings,
): Pick<ReplicaParts, 'agentPods' | 'clusterLabels' | 'missedPods'> {
  return {
    clusterLabels: () => watch.clusterLabels(),
    agentPods: () => watch.agentPods(),
    // The chart's webhooks exclude the operators' own namespace.
    missedPods: () => watch.missedPods().filter(({ namespace }) => namespace !== settings.namespace),
  };
}

function toPage(
  settings: OperatorSettings,
  parts: Foundation & Pick<WebhookParts, 'certificates' | 'watch'> & Pick<ReplicaParts, 'store'>,
): ReplicaParts['page'] {
  return createClusterPage(settings, {
    ...parts,
    secrets: () => parts.certificates.secrets,
    namespaces: () => [...parts.watch.namespaceLabels.keys()],
  });
}

function openAdminRequests(watch: ClusterWatch, foundation: Foundation): AdminRequests {
  const requests = new AdminRequests({ ...foundation, namespaces: () => [...watch.namespaceLabels.keys()] });
  const failed = (error: unknown): void => foundation.log.warn('failed to delete admin requests', { error });
  const stop = repeat(foundation.clock, ADMIN_SWEEP_MS, () => requests.sweep(), failed);
  foundation.lifecycle.onStop('admin requests', stop, 0);
  return requests;
}

function observePolicies(metrics: OperatorMetrics, policies: ClusterPolicies): void {
  metrics.policies.observe((set) => {
    const statuses = policies.resources.map(
      ({ status }) => conditionOf(status, 'Enforced').status ?? 'Unknown',
    );
    for (const enforced of OPERATOR_METRICS.policies.labels.enforced)
      set({ enforced }, statuses.filter((each) => each === enforced).length);
  });
  observeUnreadyPolicies(metrics, policies);
}

function followOutages(
  readiness: OutageReadiness,
  replica: RunningReplica,
  { clock, log, lifecycle }: Foundation,
): void {
  const failed = (error: unknown): void => log.debug('failed to list the operators', { error });
  const stop = repeat(clock, OUTAGE_CHECK_MS, () => readiness.update(() => replica.state), failed);
  lifecycle.onStop('outage readiness', stop, 0);
}

/** Releases a pod's leases as soon as the pod is known to have stopped, however it ended. */
function freeDeadPods(
  replica: RunningReplica,
  watch: ClusterWatch,
  { client, clock, log, lifecycle }: Foundation,
): void {
  const search = async (): Promise<void> => {
    const { sidecars, missing } = replica.state;
    if (!watch.isSynced) return;
    for (const instance of await findDead(client, [...sidecars, ...missing], watch.pods))
      replica.markDead(instance);
  };
  const stop = repeat(clock, DEAD_SEARCH_MS, search, (error) =>
    log.warn('failed to search for dead pods', { error }),
  );
  lifecycle.onStop('search for dead pods', stop, 0);
}

function openCertificates(
  { namespace, service, advertise }: OperatorParts['settings'],
  { client, clock }: Foundation,
): Promise<Certificates> {
  const domain = `${service}.${namespace}.svc`;
  const names = [domain, `${domain}.cluster.local`, ...(advertise === undefined ? [] : [advertise.host])];
  return Certificates.open({ client, clock, namespace, names });
}

/**
 * Opens the store. The installation check is skipped for the chart's bundled etcd, because only this cluster has its
 * certificates. Skipping the check also allows its volumes to be moved to a new cluster.
 */
async function openStore(
  address: EtcdAddress,
  settings: OperatorParts['settings'],
  { client, clock, log }: Foundation,
): Promise<Store> {
  if (settings.ownEtcd !== undefined) return createEtcdStore({ address, clock });
  // Kubernetes has no cluster id, but the namespace kube-system cannot be deleted, so its uid serves as one.
  const { metadata } = await client.send({ method: 'GET', path: '/api/v1/namespaces/kube-system' });
  const installation = `cluster ${mapOf(metadata).uid}`;
  return new InstallationStore(createEtcdStore({ address, clock }), installation, log, clock);
}

/** Adds certificates to the address of the chart's own etcd. Any other etcd address is returned unchanged. */
async function toOwnEtcd(
  etcd: EtcdAddress,
  { ownEtcd: name, namespace }: OperatorParts['settings'],
  { client, clock }: Foundation,
): Promise<{ readonly address: EtcdAddress } & Pick<WebhookParts, 'etcdCertificates'>> {
  if (name === undefined) return { address: etcd, etcdCertificates: undefined };
  const etcdCertificates = new EtcdCertificates({ client, namespace, name });
  await etcdCertificates.renew(clock.wallMs());
  return { address: { ...etcd, readTls: () => etcdCertificates.files }, etcdCertificates };
}

// Exports the operator's metrics to the OpenTelemetry collector of its sidecars. The exporter is loaded only if there
// is one.

/** Exports the metrics until the lifecycle stops. */
export async function exportOwnMetrics(
  { injection, settings }: { readonly injection: OtlpSettings; readonly settings: { readonly name: string } },
  telemetry: Telemetry,
  { clock, log, lifecycle }: { readonly clock: Clock; readonly log: Log; readonly lifecycle: Lifecycle },
): Promise<void> {
  if (injection.otlpEndpoint === undefined || injection.otlpSignals === 'traces') return;
  const { Collector } = await import('../../lib/runtime/otlp/collector.ts');
  const { exportMetrics } = await import('../../lib/runtime/otlp/metric-export.ts');
  const reporter = { 'service.name': 'flyball-operator', 'flyball.pod': settings.name };
  const collector = new Collector(injection.otlpEndpoint, reporter, log, egressFromEnv(process.env));
  const end = exportMetrics(collector, [telemetry], clock);
  lifecycle.onStop('otlp export', () => collector.close([end()]), 2 * collector.timeoutMs);
}
