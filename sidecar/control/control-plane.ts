// The sidecar's control plane client, which receives policies and reserves shared limits.

import { randomUUID } from 'node:crypto';
import { policyLabel } from '../../core/denial/denial.ts';
import type { SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';
import { shardOf } from '../../core/lease/protocol/shard.ts';
import type { ShareHolder } from '../../core/lease/sidecar/share-holder.ts';
import { SidecarShares } from '../../core/lease/sidecar/sidecar-shares.ts';
import type { RunawayReport } from '../../core/notices/runaway-notices.ts';
import { isImpliedLog, policyOf } from '../../core/policy/plan.ts';
import { NORMAL } from '../../core/policy/priority.ts';
import type { Quarantine } from '../../core/runaways/quarantine.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import type { PriceUpdate } from '../../lib/prices/price-update.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { ReadinessCheck } from '../../lib/runtime/health-server.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { CachedSnapshot } from '../../lib/state-file/cached-snapshot.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { MAX_REPEAT_PAUSE_MS, repeatPauseMs } from '../../lib/wire/fleet-pace.ts';
import type { PolicyRevision } from '../../lib/wire/policies-message.ts';
import type { Governor } from '../call/governor.ts';
import type { Metrics } from '../call/metrics.ts';
import type { SharedLimits } from '../call/shared-limits.ts';
import type { Workload } from '../identity/identity.ts';
import type { ControlAddresses } from '../settings/control-addresses.ts';
import { applyOfferedSettings, SAVED_SETTINGS } from '../settings/sent-settings.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import type { GatewayKeys } from '../state/gateway-keys.ts';
import type { TaskStorage } from '../tasks/store/task-records.ts';
import { ControlApprovals } from './control-approvals.ts';
import { checkNewest, checkOwners, checkReplicas, type OwnerlessLimit } from './control-checks.ts';
import { ControlGatewayStore, SAVED_SECRET } from './control-gateway-store.ts';
import { ControlJobStore } from './control-job-store.ts';
import { ControlKeys } from './control-keys.ts';
import { ControlLabels } from './control-labels.ts';
import { ControlPeers } from './control-peers.ts';
import { type AppliedPolicies, ControlPolicies, type PolicyListener } from './control-policies.ts';
import { applyPrices, SAVED_PRICES } from './control-prices.ts';
import { applyStops, type ReceivedStops, SAVED_STOPS, toStopsReport } from './control-stops.ts';
import { ControlTaskStore } from './control-task-store.ts';
import { readAccess } from './link/control-access.ts';
import { ControlLink, type ReplicaCounts } from './link/control-link.ts';
import { type InstanceLock, lockInstance } from './link/instance-lock.ts';
import type { Hello } from './link/replica-stream.ts';
import { OwnerClient } from './reserve/owner-client.ts';
import { effectWithoutOwner } from './reserve/owner-unavailable.ts';
import type { ReserveOutcome } from './reserve/reserve-outcome.ts';
import { type ReadRevision, SavedPolicies } from './state/saved-policies.ts';
import { SavedShareFile } from './state/saved-shares.ts';
import { TrafficReporter } from './traffic-reporter.ts';
import { UsageReporter } from './usage-reporter.ts';

export type ControlPlaneOptions = {
  readonly control: ControlAddresses;
  readonly settings: SidecarSettings;
  /** Caches what the control plane sends. Without it, nothing is saved. */
  readonly folder?: string | undefined;
  readonly workload: Workload;
  /** The version of this build. */
  readonly version: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Set for a gateway. Its records arrive before any policies. */
  readonly gatewayKeys?: GatewayKeys | undefined;
  /** Called with all stops whenever they change. The first call comes before any policies. */
  stopsChanged(stops: readonly StopAction[]): void;
};

/** What this client needs from the governor. */
type PolicyConsumer = Pick<Governor, 'active' | 'views' | 'sharesOf'>;

/** How long startup waits for the first policies if none were saved. Until they arrive, every call is denied. */
const START_TIMEOUT_MS = 5_000;

/** How long a sidecar with shares of budgets tries to deliver its last report, in a small fleet and in any fleet. */
const MIN_LEAVE_MS = 5_000;
export const LEAVE_MS = MIN_LEAVE_MS + MAX_REPEAT_PAUSE_MS;

/** The control plane client. It does not connect until `start` is called. */
export class ControlPlane {
  /** The share implementation to pass to the governor. */
  readonly Shares = SidecarShares;
  /** Stores approval requests in the control plane. */
  readonly approvals: ControlApprovals;
  /** Stores open jobs in the control plane. */
  readonly jobs: ControlJobStore;
  /** Stores a gateway's records in the control plane. */
  readonly gatewayStore: ControlGatewayStore;
  /** Reports usage, for the history and the web UI. */
  readonly usage: UsageReporter;
  /** Reports connections that bypass the sidecar. */
  readonly traffic = new TrafficReporter(() => this.#link?.streams ?? []);
  /** Finds the other replicas of a gateway. */
  readonly peers: ControlPeers;
  /** Prices and user keys from the control plane. Subscribe before `start`. */
  readonly sent: CachedSnapshot<string>;
  /** New list prices from the control plane. Subscribe before `start`. */
  readonly prices: CachedSnapshot<PriceUpdate>;
  /** The pod's labels. When they change, the listener passed to `start` is called again with the active policies. */
  readonly labels: ControlLabels;
  /** The source of a gateway's key records; undefined unless this is a gateway. */
  readonly keys: ControlKeys | undefined;
  readonly #options: ControlPlaneOptions;
  readonly #owners: OwnerClient;
  readonly #instance = randomUUID();
  readonly #tasks: ControlTaskStore;
  /** Set by `start`. */
  #governor: PolicyConsumer | undefined;
  #policies: ControlPolicies | undefined;
  /** The saved policies file; undefined if nothing is persisted. */
  readonly #saved: SavedPolicies | undefined;
  readonly #savedShares: SavedShareFile | undefined;
  readonly #stops: CachedSnapshot<ReceivedStops>;
  /** The snapshots that belong to the registry of the saved policies. The labels belong to the pod. */
  readonly #ofRegistry: readonly Pick<CachedSnapshot<unknown>, 'resume' | 'close'>[];
  /** The revision of the saved policies that this process started with; 0 for none. */
  #savedRevision = 0;
  #link: ControlLink | undefined;
  #startTimer: Timer | undefined;
  #lock: InstanceLock | undefined;
  /** True from the time an owner outage is logged until its recovery is logged. */
  #isWithoutOwners = false;

  constructor(options: ControlPlaneOptions) {
    this.#options = options;
    const { folder, clock, log, gatewayKeys } = options;
    const cache = { folder, log, onSave: () => this.#saved?.listCompanions() };
    const streams = () => this.#link?.streams ?? [];
    const streamOf = (shard: number) => this.#link?.streamOf(shard);
    const secret = new CachedSnapshot(SAVED_SECRET, cache);
    this.#stops = new CachedSnapshot(SAVED_STOPS, cache);
    this.#stops.onChange(({ stops }) => options.stopsChanged(stops));
    this.sent = new CachedSnapshot(SAVED_SETTINGS, cache);
    this.prices = new CachedSnapshot(SAVED_PRICES, cache);
    this.labels = new ControlLabels(cache, { ...options, changed: () => this.reapplyPolicies() });
    this.approvals = new ControlApprovals(streams, clock);
    this.jobs = new ControlJobStore(streams, clock);
    this.#tasks = new ControlTaskStore(streams, clock);
    this.gatewayStore = new ControlGatewayStore(streams, clock, secret);
    this.keys =
      gatewayKeys && new ControlKeys(gatewayKeys, cache, { clock, log, store: this.gatewayStore, streamOf });
    this.peers = new ControlPeers(streams);
    this.usage = new UsageReporter(streams, clock);
    const keys = this.keys === undefined ? [] : [this.keys.snapshot];
    this.#ofRegistry = [this.#stops, this.sent, this.prices, ...keys, secret];
    const companions = [this.#stops, ...keys, this.labels.snapshot, this.sent, this.prices].flatMap(
      ({ file }) => file ?? [],
    );
    this.#saved = folder === undefined ? undefined : new SavedPolicies(folder, log, companions);
    this.#savedShares = folder === undefined ? undefined : new SavedShareFile(folder, log);
    this.#owners = new OwnerClient({
      clock,
      // With revision 0, an owner denies the calls under a limit that it lacks, instead of leaving them uncounted.
      revision: () => (this.keys?.ownerLacksCaps ? 0 : this.#fullyAppliedRevision),
      priorities: () => this.#governor?.active.policies.priorities ?? NORMAL,
      sharesOf: (shard) => this.#sharesOf(shard),
      streamOf,
      fleetSize: () => this.#link?.fleetSize ?? 0,
      ended: (outcome, tookMs) => this.#recordOutcome(outcome, tookMs),
    });
    observe(options.metrics, { replicas: () => this.#replicas, ownerless: () => this.#ownerless });
  }

  /** Reserves shared limits at their owners. */
  get limits(): SharedLimits {
    return this.#owners;
  }

  /** The storage for tasks. Use it only after `start`. */
  get tasks(): TaskStorage {
    const instance = this.#instance;
    const place = this.#lock?.id ? digestOf([this.#lock.id, this.#options.workload.pod]) : instance;
    return { store: this.#tasks, worker: { place, instance }, isDurable: true };
  }

  /** The checks for `/readyz`. */
  get checks(): readonly ReadinessCheck[] {
    const newest = this.#policies?.applied ?? { revision: 0, problem: '' };
    const saved = this.#saved && { file: this.#saved.path, revision: this.#savedRevision };
    const replicas = checkReplicas(this.#replicas, this.#revision, saved);
    const keys = this.keys === undefined ? [] : [this.keys.readiness];
    return [
      ...keys,
      replicas,
      checkNewest(newest, this.#revision),
      checkOwners(this.#revision, this.#ownerless),
    ];
  }

  /**
   * Connects, and calls `changed` whenever the policies change. The last step of `changed` must apply them to the
   * governor. Resolves once the first policies, saved or new, are active, or after 5 s without any. Never rejects.
   */
  async start(governor: PolicyConsumer, changed: PolicyListener): Promise<void> {
    this.#governor = governor;
    const { tenant, pod } = this.#options.workload;
    const [lock, saved] = await Promise.all([
      lockInstance(`${tenant}/${pod}`, this.#options.folder),
      this.#saved?.read(),
      this.labels.snapshot.resume(),
    ]);
    this.#lock = lock;
    // Without saved policies, the sidecar may connect to a different registry, so other saved state is not restored. It
    // denies all calls until it has received that registry's stops.
    if (saved !== undefined) await Promise.all(this.#ofRegistry.map((each) => each.resume()));
    const owners = this.#owners;
    await new Promise<void>((resolve) => {
      const policies = new ControlPolicies(function* (load, revision) {
        yield* changed(load, revision);
        owners.expect(governor.views.rules);
        resolve();
      });
      this.#policies = policies;
      const lineage = this.#resume(policies, saved);
      if (this.#savedRevision === 0) this.#savedShares?.discard();
      this.#connect(policies, lineage);
      this.#startTimer = this.#options.clock
        .after(START_TIMEOUT_MS, () => {
          this.#reportAbsence();
          resolve();
        })
        .unref();
    });
    if (governor.active.policies.revision === 0)
      this.#options.log.error('no policies from the control plane are active: denying all calls');
  }

  /** Calls the listener of `start` again with the active policies, if there are any. */
  async reapplyPolicies(): Promise<void> {
    await this.#policies?.reapply();
  }

  /** Requests that the control plane store this quarantine as a stop. Does nothing while no replica is reachable. */
  quarantine(value: Quarantine): void {
    this.#link?.anyStream?.send({ message: { case: 'quarantine', value } });
  }

  /** Reports a runaway for the control plane's notices. Does nothing while no replica is reachable. */
  reportRunaway(value: RunawayReport): void {
    this.#link?.anyStream?.send({ message: { case: 'runaway', value } });
  }

  /**
   * Returns the command that lifts the stop identified by `flags`. It is meant to be run on a replica's machine. If the
   * replica's address is unknown, the command contains the placeholder `URL`.
   */
  toResume(flags: string): string {
    const { healthPort = 0, isOnCluster = false } = this.#link?.anyStream?.resumeAt ?? {};
    if (isOnCluster) return `kubectl flyball resume ${flags}`;
    return `flyball resume ${flags} --control ${healthPort === 0 ? 'URL' : `http://127.0.0.1:${healthPort}`}`;
  }

  /**
   * Notifies the control plane that this sidecar is leaving. It waits up to LEAVE_MS for a
   * replica. Every call must have ended. Never rejects.
   */
  async close(): Promise<void> {
    this.#startTimer?.cancel();
    this.#policies?.close();
    const { holdsBudgets } = this.#owners;
    const takeReports = (): readonly SidecarReport[] => {
      this.usage.close();
      return this.#owners.leave();
    };
    // The replicas of a large fleet can be seconds behind after a handover.
    const waitMs = (holdsBudgets ? MIN_LEAVE_MS : 0) + repeatPauseMs(this.#link?.fleetSize ?? 0);
    const isReported = await this.#link?.leave(takeReports, waitMs);
    if (holdsBudgets && !isReported)
      this.#options.log.warn(
        'no control replica received the last report: shares of budgets may be written off',
      );
    this.usage.close();
    this.#owners.close();
    this.keys?.close();
    const snapshots = [...this.#ofRegistry, this.labels.snapshot];
    await Promise.all([this.#saved?.close(), ...snapshots.map((each) => each.close())]);
    this.#lock?.close();
  }

  get #replicas(): ReplicaCounts {
    return this.#link?.counts ?? { connected: 0, lost: 0, foreign: 0, outdated: 0 };
  }

  /** The active limits whose owner is unavailable. */
  get #ownerless(): readonly OwnerlessLimit[] {
    return this.#owners
      .ownerless(this.#governor?.views.rules ?? [])
      .filter((rule) => !isImpliedLog(rule))
      .map((rule) => ({ rule, effect: effectWithoutOwner(rule, this.#sharesOf(shardOf(rule))) }));
  }

  get #revision(): number {
    return this.#governor?.active.policies.revision ?? 0;
  }

  /**
   * The revision to report to replicas. It is 0 if any policy in the revision cannot be parsed. Reporting 0 has two
   * effects. Owners deny calls under limits that have been removed. Replicas resend the policies, and so learn about
   * the problem.
   */
  get #fullyAppliedRevision(): number {
    return this.#policies?.isPartial === true ? 0 : this.#revision;
  }

  #sharesOf(shard: number): ShareHolder | undefined {
    if (this.#governor === undefined) throw new Error('cannot access shares before policies are loaded');
    const shares = this.#governor.sharesOf(shard);
    const file = this.#savedShares;
    if (file !== undefined) shares?.saveWith((saved) => file.write(shard, saved));
    return shares;
  }

  /**
   * Applies the saved policies and shares, unless something that was saved with them is lost. Returns the lineage of
   * their registry, or '' if no usable policies were saved.
   */
  #resume(policies: ControlPolicies, saved: ReadRevision | undefined): string {
    if (saved === undefined) return '';
    const lost = this.#saved?.findLost(saved) ?? [];
    for (const file of lost)
      this.#options.log.error(
        'saved state is missing or damaged: denying all calls until a control replica is reachable',
        { file },
      );
    if (lost.length > 0) return saved.lineage;
    if (!policies.resume(saved)) {
      this.#saved?.reportUnusable(
        new Problem('INVALID', 'this version of flyball cannot parse some of the saved policies'),
      );
      return '';
    }
    this.#saved?.resumed(saved);
    this.#savedRevision = saved.revision;
    for (const [shard, shareState] of this.#savedShares?.read() ?? [])
      this.#sharesOf(shard)?.resume(shareState, this.#options.workload, this.#options.clock.nowMs());
    return saved.lineage;
  }

  #reportAbsence(): void {
    const revision = this.#revision;
    const { connected, foreign } = this.#replicas;
    if (revision > 0 && revision === this.#savedRevision && connected + foreign === 0)
      this.#options.log.warn('no control replica is reachable: using the saved policies', { revision });
  }

  /** Applies received policies, and saves them if they became active. */
  #applyPolicies(
    policies: ControlPolicies,
    received: PolicyRevision,
    lineage: string,
  ): Promise<AppliedPolicies> {
    return policies.applyRevision(received, () =>
      this.#saved?.save({ ...received, documents: policies.documentsToSave(received), lineage }),
    );
  }

  #connect(policies: ControlPolicies, lineage: string): void {
    const { control, settings, clock, log } = this.#options;
    this.#link = new ControlLink({
      addresses: control.addresses,
      access: (address) => readAccess(settings, address, control.isEncrypted),
      hello: () => this.#hello(),
      lineage,
      keptIn: this.#saved?.path,
      listener: {
        policies: (received, of) => this.#applyPolicies(policies, received, of),
        stops: (list) => applyStops(this.#stops, list),
        labels: (received) => this.labels.apply(received),
        prices: (compressed) => applyPrices(this.prices, compressed, log),
        reply: (reply) => this.#owners.handleReply(reply),
        taskReply: (reply) => this.#tasks.handleReply(reply),
        lateReply: (reply) => this.jobs.receive(reply),
        approvalReply: (reply) => this.approvals.handleReply(reply),
        gatewayPeers: (stream, peers) => this.peers.receive(stream, peers),
        gatewayReply: (reply) => this.gatewayStore.receive(reply),
        keyRecords: (stream, received) => this.keys?.receive(stream, received),
        usageStored: (stored) => this.usage.stored(stored),
        changed: () => {
          const offered = this.#link?.streams.map(({ sidecarSettings }) => sidecarSettings) ?? [];
          applyOfferedSettings(this.sent, offered, log);
          this.#owners.connect();
          for (const store of [this.#tasks, this.jobs, this.gatewayStore, this.approvals]) store.advance();
          this.usage.connect();
          this.traffic.connect();
          this.peers.connect();
        },
        usedShards: () => this.#owners.shards,
      },
      clock,
      log,
    });
  }

  #hello(): Hello {
    const { workload, version } = this.#options;
    const { pod, tenant, agent } = workload;
    const revision = BigInt(this.#fullyAppliedRevision);
    const place = this.#lock?.id ?? '';
    return {
      instance: this.#instance,
      name: pod,
      namespace: tenant,
      agent,
      version,
      revision,
      place,
      pricesDigest: this.prices.value?.digest ?? '',
      isGateway: this.keys !== undefined,
      stops: toStopsReport(this.#stops),
      // A replica of version 0.7 turns a feature off if its flag is absent.
      followsLabels: true,
      acknowledgesStops: true,
    };
  }

  /**
   * Records the outcome of a reserve request. Logs once when owners become unavailable, and once when they are back.
   */
  #recordOutcome(outcome: ReserveOutcome, tookMs: number): void {
    const { metrics, log } = this.#options;
    metrics.ownerClient.at({ outcome }).record(tookMs / 1_000);
    const isWithoutOwners = outcome === 'unavailable' || outcome === 'alone';
    if (isWithoutOwners === this.#isWithoutOwners) return;
    if (isWithoutOwners) {
      log.error('owners of shared limits are unavailable: applying failureMode to calls under these limits');
      this.#link?.reconnectSoon();
    } else if (this.#ownerless.length > 0) return;
    else log.warn('owners of shared limits are available again');
    this.#isWithoutOwners = isWithoutOwners;
  }
}

function observe(
  metrics: Metrics,
  { replicas, ownerless }: { replicas(): ReplicaCounts; ownerless(): readonly OwnerlessLimit[] },
): void {
  metrics.controlReplicas.observe((set) => {
    const { connected, lost, foreign, outdated } = replicas();
    set({ state: 'connected' }, connected);
    set({ state: 'lost' }, lost + outdated);
    set({ state: 'foreign' }, foreign);
  });
  metrics.ownerlessLimits.observe((set) => {
    for (const { rule, effect } of ownerless())
      set({ policy: policyLabel(policyOf(rule)), limit: rule.limit, calls: effect }, 1);
  });
}
