// All sidecars that are connected to this replica. Sends them policies, labels, stops and owners, and routes
// their reports.

import { setImmediate } from 'node:timers/promises';
import type { SidecarDeath } from '../../core/lease/owner/share-record.ts';
import type { OwnerReply, SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';
import type { RunawayReport } from '../../core/notices/runaway-notices.ts';
import type { Quarantine } from '../../core/runaways/quarantine.ts';
import { formatStopList, type StopList } from '../../core/stops/stop-list.ts';
import type { ApprovalService } from '../../lib/admin/approval-keeper.ts';
import { compressPrices, type PriceUpdate } from '../../lib/prices/price-update.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { AppliedLabels } from '../../lib/wire/pod-labels.ts';
import type { PodTraffic } from '../../lib/wire/pod-traffic.ts';
import { toReplyMessage } from '../../lib/wire/reply-message.ts';
import type { ApprovalReply, ApprovalRequest } from '../../proto/gen/flyball/v1/approval_pb.ts';
import type { ConnectResponse, GatewayPeer, Hello } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { GatewayStoreReply, GatewayStoreRequest } from '../../proto/gen/flyball/v1/gateway_store_pb.ts';
import type { LateStoreReply, LateStoreRequest } from '../../proto/gen/flyball/v1/late_store_pb.ts';
import type { TaskStoreReply, TaskStoreRequest } from '../../proto/gen/flyball/v1/task_store_pb.ts';
import { handleApprovalRequest } from '../approvals/approval-requests.ts';
import { type GatewayStores, serveGatewayRequest } from '../gateway/gateway-requests.ts';
import type { GatewayScope } from '../gateway/shared-owners.ts';
import { serveJobRequest } from '../jobs/job-requests.ts';
import type { SharedJobs } from '../jobs/shared-jobs.ts';
import { type Cluster, isFullyOwned } from '../membership/cluster-layout.ts';
import type { ControlMetrics } from '../metrics.ts';
import type { ReplicaNotices } from '../notices/replica-notices.ts';
import type { PublishedPolicies } from '../registry/registry-reader.ts';
import type { QuarantineRecorder } from '../stops/quarantine-recorder.ts';
import type { ReplicaStops } from '../stops/replica-stops.ts';
import type { SharedTasks } from '../tasks/shared-tasks.ts';
import { handleTaskRequest } from '../tasks/task-requests.ts';
import { KeyPush } from './key-push.ts';
import { LabelPush, type LabelSource } from './label-push.ts';
import { OutdatedSidecars } from './outdated-sidecars.ts';
import { type DelayStatus, OwnerDelay } from './owner-delay.ts';
import { toOwnersMessage } from './owners-message.ts';
import { PeerPush } from './peer-push.ts';
import { PolicyPush } from './policy-push.ts';
import { REMEMBERED_MS } from './register-layout.ts';
import { RoundRobinQueue } from './round-robin-queue.ts';
import type { VerifiedIdentity } from './sidecar-access.ts';
import { nameOf, type SidecarIdentity } from './sidecar-hello.ts';
import type { SidecarRegister } from './sidecar-register.ts';
import {
  type ConnectCall,
  SidecarStream,
  type SidecarStreamListener,
  toResponse,
  toSharedResponse,
  type UsageOrActivity,
} from './sidecar-stream.ts';
import { SnapshotSender } from './snapshot-sender.ts';
import type { StopAcknowledgements } from './stop-acknowledgements.ts';

/** Receives the usage and activity that sidecars report. */
export interface UsageReceiver {
  /** How often each sidecar should report. */
  readonly reportEveryMs: number;
  handleReport(stream: SidecarStream, sidecar: SidecarIdentity, message: UsageOrActivity): void;
  ended(stream: SidecarStream, sidecar: SidecarIdentity): void;
}

export type SidecarServerOptions = {
  readonly clock: Clock;
  /** Name of this replica. */
  readonly replica: string;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  readonly register: SidecarRegister;
  readonly tasks: SharedTasks;
  readonly jobs: SharedJobs;
  readonly gateways: GatewayStores;
  readonly approvals: ApprovalService;
  /** Returns the owner of a sidecar's pod as TYPE/NAME. Set only for an operator. */
  readonly workloadOf?: ((sidecar: SidecarIdentity) => string | undefined) | undefined;
  readonly notices: Pick<ReplicaNotices, 'runaway'>;
  readonly stops: Pick<ReplicaStops, 'acceptReport'>;
  readonly stopAcknowledgements: Pick<StopAcknowledgements, 'record' | 'setList'>;
  readonly quarantines: Pick<QuarantineRecorder, 'record'>;
  readonly page: UsageReceiver;
  /** The source of pod labels; undefined outside Kubernetes. */
  readonly podLabels: LabelSource | undefined;
  /** The approximate number of sidecars at all replicas. */
  fleetSize(): number;
  /** Passes a report to its shard. Returns false if this replica does not own the shard. */
  handleReport(sidecar: string, report: SidecarReport): boolean;
  /**
   * Called when the sidecar acknowledges the shard owners at this revision. It has sent reserve requests only to the
   * shards in `requestedShards`.
   */
  ownersAcknowledged(sidecar: string, revision: number, requestedShards: ReadonlySet<number>): void;
  /** Called when the sidecar is known to be dead. `successor` is the process that has replaced it, if any. */
  removeSidecar(sidecar: string, death: SidecarDeath, successor: string | undefined): void;
};

/** A sidecar of version 0.7 turns a feature off if its flag is absent from the `Welcome`. */
const CAPABILITIES = {
  storesTasks: true,
  storesOpenJobs: true,
  listsGatewayPeers: true,
  storesGatewayRecords: true,
  keepsApprovals: true,
};

/** Debounce interval for messages about owners. It grows with the fleet, because every sidecar acknowledges each one. */
const OWNERS_DEBOUNCE_MS = { min: 50, perSidecar: 0.1 };

/** While shards are changing owners, a large fleet is told nothing for up to this many debounce intervals. */
const HANDOVER_INTERVALS = 5;

/** The size of the fleet is announced again once it has changed by this factor and by this many sidecars. */
const SIZE_CHANGE = { factor: 1.25, count: 200 };

/**
 * The maximum number of streams per sidecar. When it reconnects, the replica may not know yet that its old stream is
 * broken.
 */
const MAX_STREAMS = 2;

/** The number of streams that a shutdown ends in one turn of the event loop. */
const CLOSE_BATCH = 200;

/** One process moves its reports to a new stream once. If they keep alternating, there are two processes. */
const COPY_SWITCHES = 8;

/**
 * The maximum number of instances with one name. A sidecar that keeps sending new instance ids must not fill the
 * register.
 */
const MAX_NAMESAKES = 32;

/** The maximum stored length of a sidecar's policy error. It goes into the store, which all replicas read. */
const MAX_PROBLEM = 256;

/** The maximum number of warnings about sidecars that are remembered, so that each is logged once. */
const MAX_COMPLAINTS = 1_000;

/** One connected sidecar. It may briefly have two streams. */
type ConnectedSidecar = {
  readonly sidecar: SidecarIdentity;
  readonly streams: Set<SidecarStream>;
  /** The stream of its last report, on which replies are sent. */
  replyStream: SidecarStream;
  /** How often its reports have moved to another stream since its last hello. */
  streamSwitches: number;
  /** The shards of its last reports. If there is one, the sidecar has shut down and holds no leases. */
  readonly leftShards: Set<number>;
};

type Greeting = { readonly sidecar: SidecarIdentity; readonly hello: Hello };

/** Tracks the connected sidecars, and handles the events of their streams. */
export class SidecarServer implements SidecarStreamListener {
  /** The location at which users can lift a quarantine. Set before any sidecar connects. */
  resumeAt = { healthPort: 0, isOnCluster: false };
  /** See `Welcome.sidecar_settings` in the protobuf definition. */
  sidecarSettings = '';
  readonly #options: SidecarServerOptions;
  readonly #delay: OwnerDelay;
  readonly #outdated: OutdatedSidecars;
  readonly #workQueue: RoundRobinQueue;
  /** The connected sidecars, by instance id. */
  readonly #connected = new Map<string, ConnectedSidecar>();
  /** The hellos of the streams that have not been sent a `Welcome` yet. */
  readonly #awaitingWelcome = new Map<SidecarStream, Greeting>();
  readonly #complaints = new Set<string>();
  readonly #policyPush: PolicyPush;
  readonly #labelPush: LabelPush;
  readonly #keyPush: KeyPush;
  readonly #peerPush = new PeerPush();
  readonly #stopSender = new SnapshotSender(({ minRevision }: { readonly minRevision: number }) =>
    this.#stops === undefined || this.#stops.revision < minRevision ? [] : [this.#stops.message],
  );
  /** `digest` identifies the prices that the sidecar has. */
  readonly #priceSender = new SnapshotSender((sidecar: { digest: string }) => {
    if (this.#prices === undefined || this.#prices.digest === sidecar.digest) return [];
    sidecar.digest = this.#prices.digest;
    return [this.#prices.message];
  });
  readonly #ownerSender = new SnapshotSender(() => (this.#owners === undefined ? [] : [this.#owners]));
  #policies: PublishedPolicies | undefined;
  #stops: { readonly revision: number; readonly message: ConnectResponse } | undefined;
  #prices: { readonly digest: string; readonly message: ConnectResponse } | undefined;
  #cluster: Cluster | undefined;
  #owners: ConnectResponse | undefined;
  #ownersTimer: Timer | undefined;
  /** The number of sidecars in `#owners`. */
  #announcedSize = 0;

  constructor(options: SidecarServerOptions) {
    this.#options = options;
    this.#labelPush = new LabelPush(options.podLabels, options.clock);
    this.#keyPush = new KeyPush(options.gateways.keys);
    this.#policyPush = new PolicyPush(options.clock);
    this.#delay = new OwnerDelay(options.clock, options.log);
    this.#outdated = new OutdatedSidecars(options.clock, options.log);
    this.#workQueue = new RoundRobinQueue(options.clock, (waitMs) => this.#delay.recordWait(waitMs));
  }

  /** How far this replica is behind its sidecars. */
  get delay(): DelayStatus {
    return this.#delay.status;
  }

  /** The sidecars that were recently rejected as too old. */
  get outdated(): readonly SidecarIdentity[] {
    return this.#outdated.recent;
  }

  /** Whether a gateway of this namespace is connected. */
  hasGatewayIn(namespace: string): boolean {
    return this.#keyPush.hasGatewayIn(namespace);
  }

  /** Starts to serve a stream. Its sidecar may use only the identity `verified`. */
  connect(call: ConnectCall, verified: VerifiedIdentity | 'anybody'): void {
    new SidecarStream(call, verified, { turns: this.#workQueue, clock: this.#options.clock }, this);
  }

  /** Sends the active policies to all sidecars. */
  setPolicies(policies: PublishedPolicies): void {
    this.#policies = policies;
    this.#policyPush.set(policies);
    this.#welcomeAll();
  }

  /** Sends the active stops to all sidecars. */
  setStops(list: StopList): void {
    this.#options.stopAcknowledgements.setList(list);
    const message = toSharedResponse({ case: 'stops', value: { list: formatStopList(list) } });
    this.#stops = { revision: list.revision, message };
    this.#stopSender.changed();
    this.#welcomeAll();
  }

  /** Sends new list prices to all sidecars. */
  setPrices(update: PriceUpdate): void {
    const message = toSharedResponse({ case: 'prices', value: { compressed: compressPrices(update) } });
    this.#prices = { digest: update.digest, message };
    this.#priceSender.changed();
  }

  /** Sends the shard owners to all sidecars. */
  setOwners(cluster: Cluster): void {
    this.#cluster = cluster;
    this.#ownersTimer ??= this.#announceLater(0);
  }

  /** Sends the owners again if the size of the fleet has changed much. Call it every few seconds. */
  announceFleetSizeIfChanged(): void {
    const sizes = [this.#announcedSize, this.#options.fleetSize()];
    const isOutdated = Math.max(...sizes) > SIZE_CHANGE.factor * Math.min(...sizes) + SIZE_CHANGE.count;
    if (isOutdated && this.#cluster !== undefined) this.setOwners(this.#cluster);
  }

  /**
   * Sends a reply. It is dropped if the sidecar is disconnected or is not reading its stream; the sidecar then resends
   * its report.
   */
  send(sidecar: string, reply: OwnerReply): void {
    const replyStream = this.#connected.get(sidecar)?.replyStream;
    if (replyStream?.isFull !== false) return;
    const value = toReplyMessage({ ...reply, epoch: reply.epoch + this.#offset });
    replyStream.send(toResponse({ case: 'reply', value }));
  }

  /** Resumes reading the streams of a sidecar, once it is registered. */
  resume(sidecar: string): void {
    for (const stream of this.#connected.get(sidecar)?.streams ?? []) stream.resume();
  }

  /** Ends all streams. The sidecars continue with the other replicas. */
  async close(): Promise<void> {
    this.#ownersTimer?.cancel();
    this.#delay.close();
    const all = [...this.#connected.values()].flatMap(({ streams }) => [...streams]);
    for (const [at, stream] of all.entries()) {
      // Ending thousands of streams takes seconds, in which writes to etcd would time out.
      if (at % CLOSE_BATCH === CLOSE_BATCH - 1) await setImmediate();
      stream.end('the replica is shutting down');
    }
  }

  greeted(stream: SidecarStream, sidecar: SidecarIdentity, hello: Hello): void {
    // Version 0.7 added this flag. An older sidecar would skip the policies that it cannot parse.
    if (!hello.acknowledgesStops) {
      stream.end(this.#outdated.reject(sidecar));
      return;
    }
    this.#outdated.forget(sidecar);
    const { register } = this.#options;
    const { instance } = sidecar;
    if (register.isInstanceIdInUse(sidecar))
      throw new Problem('FORBIDDEN', 'hello.instance belongs to a sidecar with a different name');
    for (const dead of register.replacedBy(sidecar)) this.markReplaced(dead, sidecar);
    this.#makeRoomFor(sidecar);
    const streams = this.#connected.get(instance)?.streams ?? new Set();
    this.#connected.set(instance, {
      sidecar,
      streams: streams.add(stream),
      replyStream: stream,
      streamSwitches: 0,
      leftShards: new Set(),
    });
    // End the oldest streams, because an unread stream delays the policies for other sidecars.
    for (const old of [...streams].slice(0, -MAX_STREAMS))
      old.end('superseded by newer streams from the same sidecar');
    if (register.namesakesOf(sidecar).some((other) => this.#connected.has(other)))
      this.#logNamesakes(sidecar);
    this.#awaitingWelcome.set(stream, { sidecar, hello });
    this.#welcomeAll();
    register.add(sidecar);
  }

  applied({ instance }: SidecarIdentity, revision: number, problem: string): void {
    this.#options.register.applied(instance, revision, toPrintable(problem, MAX_PROBLEM));
  }

  stopsApplied({ instance }: SidecarIdentity, revision: number): void {
    this.#options.stopAcknowledgements.record(instance, revision);
  }

  reported(stream: SidecarStream, { instance }: SidecarIdentity, report: SidecarReport): void {
    const connected = this.#connected.get(instance);
    if (connected === undefined || connected.leftShards.has(report.shard)) return;
    if (connected.replyStream !== stream && ++connected.streamSwitches === COPY_SWITCHES)
      this.#logCopy(connected.sidecar);
    connected.replyStream = stream;
    if (report.leaving) connected.leftShards.add(report.shard);
    this.#delay.recordReported(instance, report.delayMs ?? 0);
    const isTaken = this.#options.handleReport(instance, { ...report, epoch: report.epoch - this.#offset });
    this.#options.metrics.reports.at({ outcome: isTaken ? 'taken' : 'not-owned' }).add(1);
    if (!isTaken) this.#ownerSender.update(stream);
  }

  ownersAcknowledged(
    { instance }: SidecarIdentity,
    revision: number,
    requestedShards: ReadonlySet<number>,
  ): void {
    this.#options.ownersAcknowledged(instance, revision - this.#offset, requestedShards);
  }

  handleTask(sidecar: SidecarIdentity, request: TaskStoreRequest): Promise<TaskStoreReply> {
    return handleTaskRequest(this.#options.tasks, sidecar, request);
  }

  handleJobRequest({ namespace }: SidecarIdentity, request: LateStoreRequest): Promise<LateStoreReply> {
    return serveJobRequest(this.#options.jobs, namespace, request);
  }

  handleGateway(scope: GatewayScope, request: GatewayStoreRequest): Promise<GatewayStoreReply> {
    return serveGatewayRequest(this.#options.gateways, scope, request);
  }

  handleApproval(sidecar: SidecarIdentity, request: ApprovalRequest): Promise<ApprovalReply> {
    const { approvals, workloadOf } = this.#options;
    const origin = sidecar.podUid === '' ? {} : { pod: sidecar.name, workload: workloadOf?.(sidecar) };
    return handleApprovalRequest(approvals, sidecar.namespace, request, origin);
  }

  runaway(sidecar: SidecarIdentity, report: RunawayReport): void {
    this.#options.notices.runaway(sidecar.namespace, report, sidecar);
  }

  quarantine({ namespace }: SidecarIdentity, quarantine: Quarantine): void {
    void this.#options.quarantines.record(namespace, quarantine);
  }

  usageReported(stream: SidecarStream, sidecar: SidecarIdentity, message: UsageOrActivity): void {
    this.#options.page.handleReport(stream, sidecar, message);
  }

  trafficSeen({ instance }: SidecarIdentity, traffic: PodTraffic): void {
    this.#options.register.setTraffic(instance, traffic);
  }

  labelsApplied({ instance }: SidecarIdentity, labels: AppliedLabels): void {
    this.#options.register.setLabels(instance, labels);
  }

  peerAnnounced(stream: SidecarStream, scope: string, peer: GatewayPeer): void {
    this.#peerPush.set(stream, scope, peer);
  }

  ended(stream: SidecarStream, sidecar: SidecarIdentity | undefined, problem: Problem | undefined): void {
    this.#awaitingWelcome.delete(stream);
    if (sidecar !== undefined) this.#options.page.ended(stream, sidecar);
    if (problem?.code === 'TIMEOUT') this.#logLateHello();
    else if (problem !== undefined) this.#complain(sidecar, problem);
    const connected = this.#connected.get(sidecar?.instance ?? '');
    if (sidecar === undefined || connected === undefined) return;
    connected.streams.delete(stream);
    const [other] = connected.streams;
    if (other !== undefined) {
      if (connected.replyStream === stream) connected.replyStream = other;
      return;
    }
    const { register } = this.#options;
    const { instance } = sidecar;
    this.#connected.delete(instance);
    if (connected.leftShards.size > 0) this.markDead(instance, 'permanent');
    else register.left(instance);
  }

  /** Removes a sidecar that is dead or has shut down, and ends any stream that still uses its instance id. */
  markDead(instance: string, death: SidecarDeath = 'process'): void {
    this.#remove(instance, death, undefined);
  }

  /** Like `markDead`, for a process whose successor may have resumed its fallback allowances. */
  markReplaced(instance: string, successor: SidecarIdentity): void {
    this.#options.register.markSuccessor(successor);
    this.#remove(instance, 'process', successor.instance);
  }

  #remove(instance: string, death: SidecarDeath, successor: string | undefined): void {
    const connected = this.#connected.get(instance);
    this.#connected.delete(instance);
    for (const stream of connected?.streams ?? []) stream.end();
    this.#options.removeSidecar(instance, death, successor);
    this.#options.register.remove(instance);
  }

  /** Sends the owners after a delay, because dozens of shards change owners at a time. */
  #announceLater(waitedMs: number): Timer {
    const { min, perSidecar } = OWNERS_DEBOUNCE_MS;
    const scaledMs = perSidecar * this.#connected.size;
    const delayMs = Math.max(min, scaledMs);
    return this.#options.clock.after(delayMs, () => {
      const cluster = this.#cluster as Cluster; // `setOwners` has set it.
      const mayWait = waitedMs + delayMs < HANDOVER_INTERVALS * scaledMs && !isFullyOwned(cluster);
      this.#ownersTimer = mayWait ? this.#announceLater(waitedMs + delayMs) : undefined;
      if (mayWait) return;
      this.#announcedSize = this.#options.fleetSize();
      this.#owners = toSharedResponse({
        case: 'owners',
        value: toOwnersMessage(cluster, this.#announcedSize),
      });
      this.#ownerSender.changed();
    });
  }

  /** See `Cluster.offset`. */
  get #offset(): number {
    return this.#cluster?.offset ?? 0;
  }

  /**
   * Evicts the oldest instances of the same name, so that earlier runs do not lock out a crash-looping sidecar for a
   * day. Throws a Problem (EXHAUSTED) if all of them are recent.
   */
  #makeRoomFor(sidecar: SidecarIdentity): void {
    const { register } = this.#options;
    const namesakes = register
      .namesakesOf(sidecar)
      .toSorted((a, b) => register.missingMs(a) - register.missingMs(b));
    for (const oldest of namesakes.slice(MAX_NAMESAKES - 1)) {
      if (register.missingMs(oldest) <= REMEMBERED_MS)
        throw new Problem(
          'EXHAUSTED',
          `${MAX_NAMESAKES} other sidecars used this name recently: give each sidecar a unique name`,
        );
      this.markDead(oldest);
    }
  }

  /** Logs each duplicate name once. */
  #logNamesakes({ namespace, name }: SidecarIdentity): void {
    const complaint = `${namespace}/${name}`;
    if (this.#isNew(complaint))
      this.#options.log.warn(
        'two sidecars have the same name: outside Kubernetes, give each a unique name with --pod',
        {
          name: complaint,
        },
      );
  }

  #logCopy({ namespace, name }: SidecarIdentity): void {
    this.#options.log.error(
      'two processes share one sidecar instance, and both can spend its shares: restart the one that was restored from a snapshot',
      { name: `${namespace}/${name}` },
    );
  }

  /** Returns true the first time it is called with this warning. */
  #isNew(complaint: string): boolean {
    if (this.#complaints.has(complaint)) return false;
    if (this.#complaints.size === MAX_COMPLAINTS) this.#complaints.clear();
    this.#complaints.add(complaint);
    return true;
  }

  /**
   * Welcomes the waiting streams once both policies and stops are known. With policies alone, a new sidecar would allow
   * calls that a stop should deny.
   */
  #welcomeAll(): void {
    if (this.#policies === undefined || this.#stops === undefined) return;
    for (const [stream, greeting] of this.#awaitingWelcome) {
      this.#awaitingWelcome.delete(stream);
      this.#welcome(stream, greeting, this.#policies);
    }
  }

  /** Sends the first messages. A sidecar allows calls once it has policies, so all that restricts them comes earlier. */
  #welcome(
    stream: SidecarStream,
    { sidecar, hello }: Greeting,
    { lineage, revision }: PublishedPolicies,
  ): void {
    stream.send(
      toResponse({
        case: 'welcome',
        value: {
          replica: this.#options.replica,
          lineage,
          ...CAPABILITIES,
          sidecarSettings: this.sidecarSettings,
          reportEveryMs: this.#options.page.reportEveryMs,
          ...this.resumeAt,
        },
      }),
    );
    this.#startStops(stream, nameOf(sidecar), hello.stops);
    if (hello.isGateway) this.#keyPush.add(stream, sidecar.namespace);
    this.#labelPush.add(stream, sidecar);
    this.#priceSender.start(stream, { digest: sidecar.pricesDigest ?? '' });
    this.#policyPush.add(stream, sidecar.lineage === lineage && sidecar.revision === revision);
    this.#ownerSender.start(stream, undefined);
  }

  /**
   * Recovers lost stops from the sidecar's `reported` list, and sends it the active ones. During a recovery it gets no
   * list until one includes its own.
   */
  #startStops(stream: SidecarStream, name: string, reported: string): void {
    const verdict = this.#options.stops.acceptReport(reported, name);
    if (verdict.kind === 'unverified' && this.#isNew(`${name} stops`))
      this.#options.log.warn(
        'a sidecar has stops that are not in the restored data and cannot be verified: reissue every stop that is newer than the backup',
        { name },
      );
    const subscriber = { minRevision: verdict.kind === 'recovering' ? Number.POSITIVE_INFINITY : 0 };
    this.#stopSender.start(stream, subscriber);
    if (verdict.kind !== 'recovering') return;
    void verdict.revision.then((revision) => {
      subscriber.minRevision = revision;
      this.#stopSender.update(stream);
    });
  }

  #logLateHello(): void {
    const message =
      'closed a stream that sent no hello in time: the sidecar may be short of CPU, or its network slow';
    if (this.#isNew(message)) this.#options.log.warn(message);
  }

  #complain(sidecar: SidecarIdentity | undefined, problem: Problem): void {
    const { log, metrics } = this.#options;
    metrics.protocolErrors.at({}).add(1);
    const name = sidecar === undefined ? '' : `${sidecar.namespace}/${sidecar.name}`;
    if (!this.#isNew(`${name} ${problem.message}`)) return;
    const level = problem.code === 'INTERNAL' ? 'error' : 'warn';
    log[level]('a sidecar violated the protocol: closed its stream', { name, error: problem });
  }
}
