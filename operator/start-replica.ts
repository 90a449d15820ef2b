// A replica of the control plane as a process runs it: what is started in which order, and stopped in the other.

import { hostname } from 'node:os';
import type { PageSource } from '../core/page/page-source.ts';
import type { PolicyLoad, PolicySource } from '../core/policy/policy-source.ts';
import { historyRoutes } from '../history/history-routes.ts';
import { createClock } from '../runtime/clock.ts';
import {
  createHealthServer,
  joinRoutes,
  type PrivateRoutes,
  type ReadinessCheck,
} from '../runtime/health-server.ts';
import { createInstruments, observeProcess } from '../runtime/instruments.ts';
import { createLifecycle, type Lifecycle } from '../runtime/lifecycle.ts';
import type { Log } from '../runtime/log.ts';
import { type HostPort, writeHostPort } from '../runtime/setting-parsers.ts';
import { createTelemetry, type Telemetry } from '../runtime/telemetry.ts';
import { approvalRoutes } from '../wire/approvals/approval-routes.ts';
import type { NoticeSettings } from '../wire/notices/notice-settings.ts';
import type { WebhookSettings } from './approvals/webhook-settings.ts';
import { budgetRoutes } from './budgets/budget-routes.ts';
import { ControlReplica } from './control-replica.ts';
import type { ControlSettings } from './control-settings.ts';
import { toControlView } from './control-view.ts';
import { CONTROL_METRICS } from './metrics.ts';
import { type ReplicaPage, servePage } from './page/replica-page.ts';
import { readAuditLog } from './registry/audit-log.ts';
import { observeReplica, type ReplicaState, toReadiness } from './replica-state.ts';
import { ControlServer } from './sidecars/control-server.ts';
import type { SidecarAccess } from './sidecars/sidecar-access.ts';
import { StopRegister } from './stops/stop-register.ts';
import { stopRoutes } from './stops/stop-routes.ts';
import type { Store } from './store/store.ts';

/** What a replica is made of beside its settings. */
export type ReplicaParts = {
  /** Closed with the replica. */
  readonly store: Store;
  readonly source: PolicySource;
  /** Closed with the replica. */
  readonly access: SidecarAccess;
  readonly log: Log;
  /** What else this process measures is there; a new one by default. */
  readonly telemetry?: Telemetry;
  /** What else must hold before sidecars may come. */
  readonly checks?: () => readonly ReadinessCheck[];
  /** Left out: it serves none. */
  readonly page?: ReplicaPage | undefined;
  /** Told of every reading of the policies. */
  policiesRead(load: PolicyLoad): void;
};

/** What is used of the settings here. */
export type ReplicaSettings = Pick<ControlSettings, 'listen' | 'advertise' | 'health'> &
  NoticeSettings &
  WebhookSettings & {
    readonly name: string;
    readonly actor: string;
    /** People reach it with kubectl. Left out: false. */
    readonly isOnCluster?: boolean;
    /** Prices and user keys, which every sidecar is sent as they are. Left out: none. */
    readonly sidecarSettings?: string | undefined;
  };

/** A running replica. */
export type RunningReplica = {
  /** Where sidecars reach it, HOST:PORT. */
  readonly address: string;
  readonly healthPort: number;
  /** Where it takes signed answers to approval requests; undefined = nowhere. */
  readonly approvalPort: number | undefined;
  /** Where it serves the page; undefined = nowhere. */
  readonly pagePort: number | undefined;
  /** How everything stands now. */
  readonly state: ReplicaState;
  readonly pageSource: PageSource;
  /** The sidecar of this instance is dead for certain. */
  bury(instance: string): void;
  /** Gives up what it owns, in order, and stops. Never rejects. */
  close(): Promise<void>;
};

/** Time to give up shards and save what was used of them. */
const LEAVE_GRACE_MS = 5_000;
const CLOSE_GRACE_MS = 2_000;

/**
 * Starts a replica. Rejects with a Problem about its settings, and with the system's error when it cannot listen. It waits for
 * neither the store nor policies: `/readyz` tells when it has them.
 */
export async function startReplica(settings: ReplicaSettings, parts: ReplicaParts): Promise<RunningReplica> {
  const lifecycle = createLifecycle(createClock());
  lifecycle.onStop('store', () => parts.store.close(), CLOSE_GRACE_MS);
  const close = async (): Promise<void> => {
    for (const { name, error } of await lifecycle.stop(LEAVE_GRACE_MS + 2 * CLOSE_GRACE_MS))
      parts.log.error('stop failed', { name, error });
  };
  try {
    const running = await start(settings, parts, lifecycle);
    return Object.assign(running, { close, pagePort: await servePage(parts, running.pageSource, lifecycle) });
  } catch (error) {
    await close();
    throw error;
  }
}

async function start(
  settings: ReplicaSettings,
  { store, source, access, log, policiesRead, checks = () => [], ...parts }: ReplicaParts,
  lifecycle: Lifecycle,
): Promise<Omit<RunningReplica, 'close' | 'pagePort'>> {
  const clock = createClock();
  lifecycle.onStop('access', () => access.close(), 0);
  const telemetry = parts.telemetry ?? createTelemetry(clock);
  const metrics = createInstruments(CONTROL_METRICS, telemetry);
  observeProcess(metrics);
  const replica = new ControlReplica({ ...settings, store, source, clock, log, metrics });
  observeReplica(metrics, () => replica.state);
  const approvalPort = await replica.approvals.start(settings, lifecycle);
  const stops = new StopRegister(store, clock);
  const health = await createHealthServer({
    ...settings.health,
    readiness: () => [...toReadiness(replica.state), ...checks()],
    scrape: () => telemetry.scrape(),
    ...toRoutes(replica, store, joinRoutes(stopRoutes(stops, log), parts.page?.routes ?? {})),
    clock,
    onError: (error) => log.warn('the health port failed', { error }),
  });
  lifecycle.onStop('health server', () => health.close(CLOSE_GRACE_MS), CLOSE_GRACE_MS);
  await replica.policyFlow.start(lifecycle, policiesRead);
  const leaveStops = stops.follow((list) => replica.hub.setStops(list));
  lifecycle.onStop('stops', leaveStops, 0);
  replica.hub.resumeAt = { healthPort: health.port, isOnCluster: settings.isOnCluster === true };
  replica.hub.sidecarSettings = settings.sidecarSettings ?? '';
  replica.notices.start(settings, health.port, lifecycle);
  const server = new ControlServer(replica.hub, access);
  const port = await server.listen(settings.listen);
  // Sidecars are served until others own what this replica had.
  lifecycle.onStop('control server', () => server.close().then(replica.pageData.close), CLOSE_GRACE_MS);
  const address = toAddress(settings.advertise ?? settings.listen, port);
  replica.join({ address, healthPort: health.port });
  lifecycle.onStop('replica', () => replica.leave(), LEAVE_GRACE_MS);
  return {
    address,
    healthPort: health.port,
    approvalPort,
    pageSource: replica.pageSource,
    get state() {
      return replica.state;
    },
    bury: (instance) => replica.hub.bury(instance, 'for good'),
  };
}

/** What the health port offers to programs of this machine, beside `more`. */
function toRoutes(replica: ControlReplica, store: Store, more: PrivateRoutes): PrivateRoutes {
  const others = joinRoutes(more, approvalRoutes(replica.approvals.keeper));
  const budgets = budgetRoutes(replica, store);
  return {
    views: {
      ...budgets.views,
      ...others.views,
      ...historyRoutes(replica.pageSource.history).views,
      '/v1/control': () => toControlView(replica.state),
      '/v1/shares': () => replica.shares,
      '/v1/audit': () => readAuditLog(store),
    },
    actions: {
      ...budgets.actions,
      ...others.actions,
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
