// Starts a replica of the control plane. Its parts start in the order of this file, and stop in reverse order.

import { hostname } from 'node:os';
import { type ToCommand, toKubectlCommand } from '../core/notices/notice.ts';
import type { PolicyLoad, PolicySource } from '../core/policy/policy-source.ts';
import type { LimitsSource } from '../core/view/limit-view.ts';
import { adminRoutes, type ReplicaAdmin } from '../lib/admin/admin.ts';
import type { NoticeSettings } from '../lib/notices/notice-settings.ts';
import type { PriceSettings } from '../lib/prices/price-settings.ts';
import type { Clock } from '../lib/runtime/clock.ts';
import { watchClock } from '../lib/runtime/clock-watch.ts';
import { createHealthServer, type PrivateRoutes, type ReadinessCheck } from '../lib/runtime/health-server.ts';
import { createInstruments, observeProcess } from '../lib/runtime/instruments.ts';
import { createLifecycle, type Lifecycle } from '../lib/runtime/lifecycle.ts';
import type { Log } from '../lib/runtime/log.ts';
import { type HostPort, writeHostPort } from '../lib/runtime/setting-parsers.ts';
import { createTelemetry, type Telemetry } from '../lib/runtime/telemetry.ts';
import type { PageSource } from '../web/server/page-source.ts';
import { type Admins, toAdminAccess } from './admin-access.ts';
import type { WebhookSettings } from './approvals/webhook-settings.ts';
import { observeBackups } from './backup-status.ts';
import { type CertificateSources, observeCertificates } from './certificate-metrics.ts';
import { HubLink } from './clusters/hub-link.ts';
import type { HubSettings } from './clusters/hub-settings.ts';
import { ControlReplica } from './control-replica.ts';
import type { ControlSettings } from './control-settings.ts';
import { toControlView } from './control-view.ts';
import { UsageExporter } from './history/usage-exporter.ts';
import { CONTROL_METRICS } from './metrics.ts';
import { type ReplicaPage, servePage } from './page/replica-page.ts';
import { StoredPrices } from './prices/stored-prices.ts';
import { readAuditLog } from './registry/audit-log.ts';
import type { ControlReplicaOptions } from './replica-options.ts';
import { observeReplica, type ReplicaState, toReadiness } from './replica-state.ts';
import { STORE_WAIT_MS } from './shards/owned-shards.ts';
import { ControlServer } from './sidecars/control-server.ts';
import { openHubEndpoint } from './sidecars/hub-endpoint.ts';
import type { RegisterMirror } from './sidecars/register-mirror.ts';
import type { SidecarAccess } from './sidecars/sidecar-access.ts';
import { openSidecarEndpoint } from './sidecars/sidecar-endpoint.ts';
import type { Store } from './store/store.ts';

/** The dependencies of a replica. */
export type ReplicaParts = Pick<
  ControlReplicaOptions,
  'onBudgetLoss' | 'onAdminEvent' | 'onActivity' | 'onRunaway' | 'workloadOf' | 'podLabels' | 'clusterLabels'
> & {
  /** The replica takes ownership of this dependency, and closes it on shutdown. */
  readonly store: Store;
  readonly source: PolicySource;
  /** The replica takes ownership of this dependency, and closes it on shutdown. */
  readonly access: SidecarAccess;
  /** The time and the timers of every decision. Only the timeouts of sockets do not use it. */
  readonly clock: Clock;
  readonly log: Log;
  /** The telemetry that holds the other metrics of this process; a new one by default. */
  readonly telemetry?: Telemetry;
  /** The clock of `/metrics`, for its cache and the age of usage series; `clock` by default. */
  readonly scrapeClock?: Clock | undefined;
  readonly agentPods?: ControlReplicaOptions['agentPods'];
  readonly missedPods?: ControlReplicaOptions['missedPods'];
  /** The certificates of `access` and `store`, for the metrics of their expiry. */
  readonly certificates?: CertificateSources;
  /** Returns the checks of `/readyz`; by default `toReadiness`. */
  readonly checks?: (state: ReplicaState) => readonly ReadinessCheck[];
  /** The web UI. If omitted, it is disabled. */
  readonly page?: ReplicaPage | undefined;
  /** Who may use the admin routes. By default the owning account may, without a code. */
  readonly admins?: Admins | undefined;
  /** Called with every load of the policy source. */
  policiesRead(load: PolicyLoad): void;
};

/** The settings that a replica uses. */
export type ReplicaSettings = Pick<ControlSettings, 'listen' | 'advertise' | 'health'> &
  Pick<ControlReplicaOptions, 'budgetShares' | 'concurrencyShares'> &
  HubSettings &
  NoticeSettings &
  WebhookSettings &
  Partial<PriceSettings> & {
    readonly name: string;
    readonly actor: string;
    /** True if users reach the replica with kubectl. Default: false. */
    readonly isOnCluster?: boolean;
    /** Prices and user keys, sent unchanged to every sidecar. Default: none. */
    readonly sidecarSettings?: string | undefined;
  };

/** A running replica. */
export type RunningReplica = {
  /** The HOST:PORT that sidecars connect to. */
  readonly address: string;
  readonly healthPort: number;
  /** The port for signed verdicts on approval requests, if there is one. */
  readonly approvalPort: number | undefined;
  /** The port of the web UI, if there is one. */
  readonly pagePort: number | undefined;
  /** A snapshot of the replica's state. */
  readonly state: ReplicaState;
  /** The sidecar registers of all replicas. */
  readonly registers: Pick<RegisterMirror, 'entries' | 'revision'>;
  readonly pageSource: PageSource;
  readonly admin: ReplicaAdmin;
  readonly ownedLimits: LimitsSource;
  /** Frees everything that this sidecar instance holds. Call it only if the instance is certainly dead. */
  markDead(instance: string): void;
  /** Releases all claims and shuts down gracefully. Never rejects. */
  close(): Promise<void>;
};

/** Time to release shards and save their usage, which may have tens of thousands of keys. */
const LEAVE_GRACE_MS = STORE_WAIT_MS + 12_000;
const CLOSE_GRACE_MS = 2_000;

/** Time to end the streams of the most sidecars that a replica accepts. */
const DISCONNECT_GRACE_MS = 12_000;

/** The longest time that `RunningReplica.close` takes. */
export const REPLICA_STOP_MS = LEAVE_GRACE_MS + 3 * CLOSE_GRACE_MS;

/**
 * Starts a replica. It does not wait for the store or for published policies: `/readyz` reports when it has them.
 *
 * @throws Problem if the settings are invalid, or the system error if it cannot listen.
 */
export async function startReplica(settings: ReplicaSettings, parts: ReplicaParts): Promise<RunningReplica> {
  const lifecycle = createLifecycle(parts.clock);
  lifecycle.onStop('clock', watchClock(parts.clock, parts.log), 0);
  lifecycle.onStop('store', () => parts.store.close(), CLOSE_GRACE_MS);
  const close = async (): Promise<void> => {
    for (const { name, error } of await lifecycle.stop(REPLICA_STOP_MS))
      parts.log.error('shutdown failed', { name, error });
  };
  try {
    lifecycle.onStop('access', () => parts.access.close(), 0);
    const hubLink = await HubLink.open(settings, parts.log, parts.clock);
    lifecycle.onStop('link to the hub', () => hubLink?.close(), 0);
    const running = await start({ ...settings, hubLink }, parts, lifecycle);
    return Object.assign(running, { close, pagePort: await servePage(parts, running.pageSource, lifecycle) });
  } catch (error) {
    await close();
    throw error;
  }
}

async function start(
  settings: ReplicaSettings & Pick<ControlReplicaOptions, 'hubLink'>,
  { store, source, access, clock, log, policiesRead, checks = toReadiness, ...parts }: ReplicaParts,
  lifecycle: Lifecycle,
): Promise<Omit<RunningReplica, 'close' | 'pagePort'>> {
  const { telemetry = createTelemetry(clock), scrapeClock = clock, page, certificates, ...hooks } = parts;
  const metrics = createInstruments(CONTROL_METRICS, telemetry);
  const usage = new UsageExporter(telemetry, { store, clock: scrapeClock, log });
  observeProcess(metrics);
  lifecycle.onStop('backup status', observeBackups(metrics, store), 0);
  observeCertificates(metrics, { ...certificates, ...settings.hubLink?.certificates }, () => clock.wallMs());
  const toCommand: ToCommand = (words, scope) =>
    settings.isOnCluster
      ? toKubectlCommand(words, scope)
      : `flyball ${words} --control http://127.0.0.1:${health.port}`;
  const replica = new ControlReplica({
    ...settings,
    store,
    source,
    clock,
    log,
    metrics,
    toCommand,
    ...hooks,
  });
  observeReplica(metrics, () => replica.state);
  const approvalPort = await replica.approvals.start(settings, lifecycle);
  const health = await createHealthServer({
    ...settings.health,
    readiness: () => checks(replica.state),
    scrape: () => usage.refresh().then(() => telemetry.scrape()),
    ...toRoutes(replica, store, page?.routes ?? {}),
    ...toAdminAccess(parts.admins, replica.admin),
    clock: scrapeClock,
    onError: (error) => log.warn('the health server failed', { error }),
  });
  lifecycle.onStop('health server', () => health.close(CLOSE_GRACE_MS), CLOSE_GRACE_MS);
  await replica.policyFlow.start(lifecycle, policiesRead);
  feedSidecars(replica, new StoredPrices({ store, clock, log }), settings, lifecycle);
  replica.sidecarServer.resumeAt = { healthPort: health.port, isOnCluster: settings.isOnCluster === true };
  replica.notices.start(settings, toCommand, lifecycle);
  const port = await serveSidecars(replica, access, settings.listen, lifecycle);
  const address = toAddress(settings.advertise ?? settings.listen, port);
  replica.join({ address, healthPort: health.port });
  lifecycle.onStop('replica', () => replica.leave(), LEAVE_GRACE_MS);
  return {
    address,
    healthPort: health.port,
    approvalPort,
    registers: replica.registers,
    pageSource: replica.pageSource,
    admin: replica.admin,
    ownedLimits: replica.ownedLimits,
    get state() {
      return replica.state;
    },
    markDead: (instance) => replica.sidecarServer.markDead(instance, 'permanent'),
  };
}

/** Resolves to the port. The server stops only after other replicas have taken over this replica's shards. */
async function serveSidecars(
  replica: ControlReplica,
  access: SidecarAccess,
  listen: HostPort,
  lifecycle: Lifecycle,
): Promise<number> {
  const { sidecarServer, drawServer } = replica;
  const server = new ControlServer(access, (watchSilence) =>
    drawServer === undefined
      ? openSidecarEndpoint(sidecarServer, access, watchSilence())
      : openHubEndpoint(drawServer, sidecarServer),
  );
  const port = await server.listen(listen);
  lifecycle.onStop('last reports', () => replica.flush(), 2 * CLOSE_GRACE_MS);
  lifecycle.onStop('control server', () => server.close(), DISCONNECT_GRACE_MS);
  return port;
}

/** Sets up the data that every sidecar receives besides policies: prices, stops and settings. */
function feedSidecars(
  { sidecarServer: hub, stops }: ControlReplica,
  prices: StoredPrices,
  settings: ReplicaSettings,
  lifecycle: Lifecycle,
): void {
  const leavePrices = prices.start(settings.pricesUrl, (update) => hub.setPrices(update));
  lifecycle.onStop('prices', leavePrices, 0);
  const leaveStops = stops.watch((list) => hub.setStops(list));
  lifecycle.onStop('stops', leaveStops, 0);
  hub.sidecarSettings = settings.sidecarSettings ?? '';
}

/** The routes of the health port for the owning account, including `more`. */
function toRoutes(replica: ControlReplica, store: Store, more: PrivateRoutes): PrivateRoutes {
  const admin = adminRoutes(replica.admin);
  return {
    views: {
      ...admin.views,
      ...more.views,
      '/v1/control': () => toControlView(replica.state),
      '/v1/shares': () => replica.shares,
      '/v1/blocked': (query) => replica.pageData.listBlocked(query),
      '/v1/audit': () => readAuditLog(store),
    },
    actions: {
      ...admin.actions,
      ...more.actions,
      '/v1/forget': (query) =>
        replica.forget({
          sidecar: query.get('sidecar') ?? '',
          instance: query.get('instance') ?? undefined,
        }),
    },
  };
}

const EVERY_ADDRESS: ReadonlySet<string> = new Set(['*', '0.0.0.0', '::']);

function toAddress({ host, port }: HostPort, listened: number): string {
  return writeHostPort({
    host: EVERY_ADDRESS.has(host) ? hostname() : host,
    port: port === 0 ? listened : port,
  });
}
