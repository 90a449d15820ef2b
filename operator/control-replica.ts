// One replica of the control plane: creates its parts, and routes events from etcd and sidecars to them. See
// policy-flow.ts for how policies are distributed.

import type { LimitRule } from '../core/policy/plan.ts';
import type { LimitsSource } from '../core/view/limit-view.ts';
import type { ReplicaAdmin } from '../lib/admin/admin.ts';
import { readClock, type Timer } from '../lib/runtime/clock.ts';
import type { Log } from '../lib/runtime/log.ts';
import { connectWindowMs, MAX_CONNECT_WINDOW_MS } from '../lib/wire/fleet-pace.ts';
import type { PageSource } from '../web/server/page-source.ts';
import { VERDICTS_PREFIX } from './approvals/etcd-approval-store.ts';
import { ReplicaApprovals } from './approvals/replica-approvals.ts';
import { pruneBudgetHistory } from './budgets/budget-pruning.ts';
import { BudgetRegister } from './budgets/budget-register.ts';
import { startBudgetWorker } from './budgets/budget-worker.ts';
import { followHubStops } from './clusters/cluster-stops.ts';
import type { DrawServer } from './clusters/draw-server.ts';
import { HubStops } from './clusters/hub-stops.ts';
import { MovedUsageRegister } from './gateway/moved-usage.ts';
import { SharedKeys } from './gateway/shared-keys.ts';
import { SharedOwners } from './gateway/shared-owners.ts';
import { ReplicaHistory } from './history/replica-history.ts';
import { startCorrectionWorker } from './jobs/correction-worker.ts';
import { SharedJobs } from './jobs/shared-jobs.ts';
import type { Cluster, ReplicaClaim, ReplicaMember } from './membership/cluster-layout.ts';
import { type ClaimUser, Membership } from './membership/membership.ts';
import { ReplicaGrowth } from './notices/replica-growth.ts';
import { ReplicaNotices } from './notices/replica-notices.ts';
import { NOTICES_PREFIX } from './notices/stored-sent.ts';
import { PageData } from './page/page-data.ts';
import { PolicyFlow } from './policy-flow.ts';
import { createReplicaAdmin } from './replica-admin.ts';
import type { ControlReplicaOptions } from './replica-options.ts';
import type { ReplicaState } from './replica-state.ts';
import { LastReports } from './shards/last-reports.ts';
import { OwnedShards } from './shards/owned-shards.ts';
import { WriteOffRecorder } from './shards/write-off-recorder.ts';
import { type SharesView, toSharesView } from './shares-view.ts';
import { type ForgetReply, type ForgetRequest, forgetSidecar } from './sidecars/forget-sidecar.ts';
import { FORGOTTEN_PREFIX, toForgotten, toRegisters } from './sidecars/register-layout.ts';
import { RegisterMirror } from './sidecars/register-mirror.ts';
import { RegisterReconciler } from './sidecars/register-reconciler.ts';
import { SidecarRegister } from './sidecars/sidecar-register.ts';
import { SidecarServer } from './sidecars/sidecar-server.ts';
import { StopAcknowledgements } from './sidecars/stop-acknowledgements.ts';
import { listEnforcers } from './stop-enforcers.ts';
import { QuarantineRecorder } from './stops/quarantine-recorder.ts';
import { ReplicaStops } from './stops/replica-stops.ts';
import { StopRegister } from './stops/stop-register.ts';
import { deleteUnchanged, type Store, type StoreHealth } from './store/store.ts';
import { SharedTasks } from './tasks/shared-tasks.ts';

/** Interval at which long-missing sidecars and expired tasks are deleted. */
const SWEEP_MS = 10_000;

/** Records kept for each history. */
export const MAX_RECORDS = 10_000;

/** Pruning reads all records, so it runs rarely. */
const PRUNE_MS = 600_000;

/** A replica and its parts. It owns no shard before `join`. */
export class ControlReplica implements ClaimUser {
  /** Carries policies from the source to owners and sidecars. */
  readonly policyFlow: PolicyFlow;
  /** Serves sidecars. */
  readonly sidecarServer: SidecarServer;
  /** Accepts top-ups and resets for any budget, whichever replica owns it. */
  readonly budgets: BudgetRegister;
  /** Admin operations, which apply across all replicas. */
  readonly admin: ReplicaAdmin;
  /** Web UI data, aggregated across all replicas. */
  readonly pageSource: PageSource;
  /** Collects the data behind `pageSource`. */
  readonly pageData: PageData;
  /** The sidecar registers of all replicas. */
  readonly registers: RegisterMirror;
  #pruneAtMs = 0;
  #isLeaving = false;
  #stopWorkers: readonly (() => void)[] = [];
  readonly #options: ControlReplicaOptions;
  readonly #shards: OwnedShards;
  readonly #lastReports: LastReports;
  readonly #writeOffs: WriteOffRecorder;
  readonly #register: SidecarRegister;
  readonly #reconciler: RegisterReconciler;
  readonly #tasks: SharedTasks;
  readonly #growth: ReplicaGrowth;
  readonly jobs: SharedJobs;
  readonly keys: SharedKeys;
  readonly approvals: ReplicaApprovals;
  readonly notices: ReplicaNotices;
  readonly stops: ReplicaStops;
  readonly stopAcknowledgements: StopAcknowledgements;
  /** Sends stops to clusters; undefined unless this is a hub. */
  readonly hubStops: HubStops | undefined;
  #membership: Membership | undefined;
  #cluster: Cluster | undefined;
  #sweeper: Timer | undefined;
  /** The health of the store at the last sweep. */
  #storeKind: StoreHealth['kind'] = 'well';
  /** Sidecar instances that a user or a replica has declared dead. */
  #forgotten: readonly string[] = [];
  #stopWatching: (() => void) | undefined;

  constructor(options: ControlReplicaOptions) {
    const { name: replica, store, clock, log } = options;
    this.#options = options;
    this.budgets = new BudgetRegister(store, clock);
    this.#register = new SidecarRegister({
      store,
      clock,
      log,
      replica,
      registered: (sidecar) => this.sidecarServer.resume(sidecar),
    });
    this.registers = new RegisterMirror(store);
    this.#reconciler = this.#createReconciler();
    this.#lastReports = new LastReports(options);
    this.#writeOffs = this.#createWriteOffs();
    const history = new ReplicaHistory(options);
    this.#shards = this.#createShards(history);
    this.notices = new ReplicaNotices(options, this.#shards, {
      history: history.reader,
      approvals: () => this.approvals.open,
    });
    this.stops = new ReplicaStops(store, clock, options);
    this.stopAcknowledgements = this.#createStopAcknowledgements();
    this.hubStops = options.clusters && new HubStops(options.clusters, this.stops, options);
    this.#tasks = new SharedTasks(store, clock);
    this.jobs = new SharedJobs(store, clock, log);
    this.keys = new SharedKeys(store, clock, options.metrics);
    this.approvals = new ReplicaApprovals({
      ...options,
      budgets: this.budgets,
      isWaiting: (request) => this.pageData.isWaiting(request),
      isResponsible: () => this.policyFlow.publisher.isActive,
    });
    this.#growth = new ReplicaGrowth(options, history.reader, this.notices);
    this.admin = createReplicaAdmin(this, history.reader, options);
    this.pageData = new PageData(this, this.#shards, history, {
      ...options,
      // Every replica receives the reports of every sidecar.
      onActivity: (sidecar, agents) => {
        if (this.policyFlow.publisher.isActive) options.onActivity?.(sidecar, agents);
      },
    });
    this.pageSource = this.pageData.source;
    this.sidecarServer = this.#createSidecarServer();
    this.policyFlow = this.#createPolicyFlow();
  }

  /** Joins the other replicas, and starts to claim shards. */
  join(place: Pick<ReplicaMember, 'address' | 'healthPort'>): void {
    this.#membership = new Membership({
      ...this.#options,
      ...place,
      user: this,
      // Assume a large fleet until its size is known.
      connectWindowMs: () =>
        this.registers.revision === 0 ? MAX_CONNECT_WINDOW_MS : connectWindowMs(this.registers.fleetSize),
    });
    this.#membership.setPolicies(this.policyFlow.publisher.digest);
    this.#register.begin();
    this.pageData.begin();
    this.#stopWatching = this.#options.store.watch(FORGOTTEN_PREFIX, (reading) => {
      this.#forgotten = toForgotten(reading);
      this.#dropForgotten();
    });
    const working = { ...this.#options, ownedShard: (shard: number) => this.#shards.get(shard) };
    this.#stopWorkers = [
      startBudgetWorker({ ...working, register: this.budgets }),
      startCorrectionWorker(working),
      this.#lastReports.deliver(working.ownedShard),
      ...(working.hubLink === undefined ? [] : [followHubStops(working.hubLink, this, working)]),
    ];
    this.#sweeper = this.#options.clock.every(SWEEP_MS, () => void this.#sweep());
  }

  /**
   * Releases all claims gracefully. If the store is unavailable, it first waits for a few seconds.
   *
   * @throws If the store does not confirm the release.
   */
  async leave(): Promise<void> {
    await this.#shards.untilSavable();
    this.#isLeaving = true;
    this.#sweeper?.cancel();
    this.#growth.close();
    this.#stopWatching?.();
    for (const stop of this.#stopWorkers) stop();
    await this.policyFlow.publisher.close();
    await this.#membership?.leave().finally(() => this.#writeOffs.flush());
    await this.#register.close();
    // Reconcile once more: the other replicas may not know yet which sidecars disconnected last.
    await this.#reconciler.reconcile();
    this.registers.close();
  }

  /**
   * Saves what sidecars have sent last. Call it after their streams have ended.
   *
   * @throws If the store operation fails.
   */
  async flush(): Promise<void> {
    await Promise.all([this.#lastReports.close(), this.pageData.close()]);
  }

  /** A snapshot of the replica's state. */
  get state(): ReplicaState {
    const { name: replica, clock, store } = this.#options;
    return {
      replica,
      nowMs: clock.nowMs(),
      store: store.health,
      isMember: this.#membership?.isListed === true && clock.nowMs() < this.#membership.safeUntilMs,
      ...this.policyFlow.status,
      cluster: this.#cluster,
      shards: this.#shards.states,
      isAwaitingSidecars: this.#membership?.isAwaitingSidecars === true,
      sidecars: this.#register.connected,
      missing: this.#register.missing,
      outdated: this.sidecarServer.outdated,
      delay: this.sidecarServer.delay,
      hub: this.#options.hubLink?.state,
    };
  }

  /** The usage of the limits that this replica owns, and the amount leased to each sidecar. */
  get shares(): SharesView {
    const shards = this.#shards;
    return toSharesView({
      revision: shards.revision,
      rules: shards.rules,
      holders: shards.holders,
      leasedShares: shards.leasedShares,
      ledgers: this.#options.clusters && shards.ledgers,
      statusesByKey: (rule) => shards.statusesByKey(rule),
      nameOf: (instance) => this.#register.nameOf(instance),
    });
  }

  /** Serves clusters; undefined unless this is a hub. */
  get drawServer(): DrawServer | undefined {
    const { clusters, name } = this.#options;
    const ownerOf = (shard: number): string | undefined => {
      const replica = this.#cluster?.holders.get(shard)?.replica ?? name;
      return replica === name ? undefined : this.#cluster?.members.get(replica)?.address;
    };
    const stops = this.hubStops;
    return clusters && stops && { clusters, stops, ownerOf, shardAt: (shard) => this.#shards.get(shard) };
  }

  /** The limits that this replica owns. */
  get ownedLimits(): LimitsSource {
    return this.#shards;
  }

  /** All active budgets, including those that other replicas own. */
  get budgetRules(): readonly LimitRule[] {
    return this.#shards.allBudgets;
  }

  /**
   * Declares a sidecar dead at every replica, unless it is connected to one.
   *
   * @throws If the store operation fails.
   */
  async forget(request: ForgetRequest): Promise<ForgetReply> {
    const { store, clock, log } = this.#options;
    const reply = await forgetSidecar(store, request, (name) => this.#isMember(name), readClock(clock));
    if (reply.outcome === 'forgotten')
      log.warn('a sidecar was declared dead: released its leases', { name: request.sidecar });
    return reply;
  }

  won(claim: ReplicaClaim, epoch: number): void {
    if (claim === 'publisher') this.policyFlow.publisher.won(epoch);
    else this.#shards.won(claim, epoch);
  }

  async release(claim: ReplicaClaim): Promise<void> {
    if (claim === 'publisher') this.policyFlow.publisher.lost();
    else await this.#shards.release(claim);
  }

  lost(claim: ReplicaClaim): void {
    if (claim === 'publisher') this.policyFlow.publisher.lost();
    else this.#shards.lost(claim);
  }

  clusterChanged(cluster: Cluster): void {
    this.#logChanges(this.#cluster?.members ?? new Map(), cluster.members);
    this.#cluster = cluster;
    this.policyFlow.publisher.setCluster(cluster);
    // The remaining replicas announce the new owners. A large fleet should not have to read that twice.
    const isRedundant =
      this.#isLeaving && cluster.members.size > 0 && connectWindowMs(this.registers.fleetSize) > 0;
    if (!isRedundant) this.sidecarServer.setOwners(cluster);
  }

  #createSidecarServer(): SidecarServer {
    const options = this.#options;
    const { name: replica, store, clock, log, metrics } = options;
    return new SidecarServer({
      replica,
      clock,
      log,
      metrics,
      register: this.#register,
      tasks: this.#tasks,
      jobs: this.jobs,
      gateways: {
        owners: new SharedOwners(store, clock),
        keys: this.keys,
        usage: new MovedUsageRegister(store, clock),
      },
      page: this.pageData,
      podLabels: options.podLabels,
      approvals: this.approvals.keeper,
      workloadOf: options.workloadOf,
      notices: this.notices,
      stops: this.stops,
      stopAcknowledgements: this.stopAcknowledgements,
      quarantines: new QuarantineRecorder(new StopRegister(store, clock), clock, log, options),
      fleetSize: () => this.registers.fleetSize,
      handleReport: (sidecar, report) => this.#shards.handleReport(sidecar, report),
      ownersAcknowledged: (...taken) => this.#shards.ownersAcknowledged(...taken),
      removeSidecar: (sidecar, death, successor) => {
        this.#reconciler.ended(sidecar);
        this.#shards.removeSidecar(sidecar, death, successor);
      },
    });
  }

  #createStopAcknowledgements(): StopAcknowledgements {
    const { name, clock, agentPods } = this.#options;
    return new StopAcknowledgements({
      clock,
      unit: agentPods === undefined ? 'sidecar' : 'pod',
      enforcers: () => {
        const { connected, missing } = this.#register;
        const elsewhere = toRegisters([...this.registers.entries.values()])
          .filter(([replica]) => replica !== name && this.#isMember(replica))
          .flatMap(([, sidecars]) => sidecars.filter(({ lastSeenAtMs }) => lastSeenAtMs === undefined));
        const outdated = this.sidecarServer.outdated.map((sidecar) => ({ ...sidecar, problem: '' }));
        return listEnforcers({ pods: agentPods?.() ?? [], connected, missing, elsewhere, outdated });
      },
    });
  }

  #createPolicyFlow(): PolicyFlow {
    return new PolicyFlow(this.#options, this.keys, {
      owners: this.#shards,
      sidecars: this.sidecarServer,
      growth: this.#growth,
      announce: (digest) => this.#membership?.setPolicies(digest),
    });
  }

  #createReconciler(): RegisterReconciler {
    return new RegisterReconciler({
      ...this.#options,
      register: this.#register,
      mirror: this.registers,
      isMember: (name) => this.#isMember(name),
      markReplaced: (dead, successor) => this.sidecarServer.markReplaced(dead, successor),
      isReportKept: (sidecar) => this.#lastReports.has(sidecar),
    });
  }

  #createShards(history: ReplicaHistory): OwnedShards {
    const { store, clock, log, metrics, budgetShares, concurrencyShares, clusters, hubLink } = this.#options;
    return new OwnedShards({
      store,
      history: history.reader,
      clusterLabels: this.#options.clusterLabels,
      clock,
      log,
      metrics,
      budgetShares,
      concurrencyShares,
      clusters,
      hubLink,
      safeUntilMs: () => this.#membership?.safeUntilMs ?? 0,
      findSidecars: () => this.#reconciler.expected(),
      send: (sidecar, reply) => this.sidecarServer.send(sidecar, reply),
      lastReports: this.#lastReports,
      writeOffs: this.#writeOffs,
    });
  }

  #createWriteOffs(): WriteOffRecorder {
    return new WriteOffRecorder({
      ...this.#options,
      nameOf: (instance) => this.#register.nameOf(instance),
      onLoss: (loss) => {
        this.notices.writtenOff(loss);
        this.#options.onBudgetLoss?.(loss);
      },
    });
  }

  /** Whether a replica is a member. Also returns true while the member list is still unknown. */
  #isMember(replica: string): boolean {
    return this.#cluster?.members.has(replica) ?? true;
  }

  /**
   * Releases the leases of sidecars that were declared dead. If one of them reconnects to any replica, all replicas
   * count it again.
   */
  #dropForgotten(): void {
    for (const instance of this.#register.setForgotten(this.#forgotten)) {
      if (!this.#register.has(instance)) continue;
      this.#shards.removeSidecar(instance, 'permanent');
      this.#register.remove(instance);
    }
  }

  #logChanges(before: Cluster['members'], now: Cluster['members']): void {
    const { log } = this.#options;
    for (const [name, { address }] of now)
      if (!before.has(name)) log.info('a replica joined', { name, address });
    for (const name of before.keys()) if (!now.has(name)) log.warn('a replica left', { name });
  }

  /** Logs each change of the store's health once. `foreign` is logged by installation-store.ts. */
  #logStore(): void {
    const { store, log } = this.#options;
    const { kind } = store.health;
    if (kind === this.#storeKind) return;
    this.#storeKind = kind;
    if (kind === 'silent')
      log.error(
        'etcd is unavailable: until it recovers, shared limits have no owner and sidecars use their fallback allowances',
      );
    else if (kind === 'full') log.error('etcd is full: policies and budgets cannot be written');
    else if (kind === 'well') log.info('etcd is available again');
  }

  async #sweep(): Promise<void> {
    const { store, clock, log } = this.#options;
    this.#logStore();
    this.sidecarServer.announceFleetSizeIfChanged();
    this.#growth.poll();
    this.keys.forgetObsolete();
    this.stopAcknowledgements.sweep((instance) => this.#register.has(instance));
    this.#tasks.sweep().catch((error: unknown) => log.debug('failed to delete expired tasks', { error }));
    this.jobs.refresh().catch((error: unknown) => log.debug('failed to read the open jobs', { error }));
    if (this.policyFlow.publisher.isActive && clock.nowMs() >= this.#pruneAtMs) {
      this.#pruneAtMs = clock.nowMs() + PRUNE_MS;
      Promise.all([pruneHistories(store, log), this.jobs.prune(), this.keys.prune()]).catch(
        (error: unknown) => log.debug('failed to delete old records', { error }),
      );
    }
    this.#register.sweep((sidecar) => this.#shards.removeSidecar(sidecar, 'permanent'));
    // The only replica that read a sidecar's last report may have left before it could tell the others. The
    // delay lets the owners apply its reports for all shards.
    for (const { instance } of this.#register.missing)
      if (clock.nowMs() >= this.#lastReports.queuedAtMs(instance) + SWEEP_MS)
        this.sidecarServer.markDead(instance, 'permanent');
    // Check again, because sidecars can appear later if their replica was down.
    this.#dropForgotten();
    try {
      await this.#reconciler.reconcile();
      if (this.policyFlow.publisher.isActive) await this.#reconciler.deleteDeparted();
    } catch (error) {
      log.debug('failed to reconcile the sidecar registers', { error });
    }
  }
}

// Prunes the histories of approval verdicts, budget changes, write-offs and sent notices in etcd. They need a bound: a
// webhook that approves automatically adds a record for every call.

/**
 * Deletes all but the newest records.
 *
 * @throws If the store operation fails.
 */
export async function pruneHistories(store: Store, log: Log): Promise<void> {
  for (const prefix of [VERDICTS_PREFIX, NOTICES_PREFIX]) {
    const { entries } = await store.read(prefix);
    const old = entries.toSorted((a, b) => b.modRevision - a.modRevision).slice(MAX_RECORDS);
    await deleteUnchanged(store, old);
  }
  await pruneBudgetHistory(store, MAX_RECORDS, log);
}
