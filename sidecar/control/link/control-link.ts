// The streams from one sidecar to all control replicas. It connects to the configured addresses first, and then to
// those that the replicas announce.

import type { OwnerReply, SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log, LogFields } from '../../../lib/runtime/log.ts';
import type { Problem } from '../../../lib/runtime/problem.ts';
import { sleep } from '../../../lib/runtime/wait.ts';
import { CONNECT_JITTER_MS, connectWindowMs } from '../../../lib/wire/fleet-pace.ts';
import { type AppliedLabels, toAppliedMessage } from '../../../lib/wire/pod-labels.ts';
import { type PolicyRevision, readPolicies } from '../../../lib/wire/policies-message.ts';
import { readReply } from '../../../lib/wire/reply-message.ts';
import { toReportMessage } from '../../../lib/wire/report-message.ts';
import type { ApprovalReply } from '../../../proto/gen/flyball/v1/approval_pb.ts';
import type {
  GatewayPeer,
  Labels,
  Owners,
  UsageStored,
  Welcome,
} from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import type { GatewayStoreReply, KeyRecords } from '../../../proto/gen/flyball/v1/gateway_store_pb.ts';
import type { LateStoreReply } from '../../../proto/gen/flyball/v1/late_store_pb.ts';
import type { TaskStoreReply } from '../../../proto/gen/flyball/v1/task_store_pb.ts';
import type { AppliedPolicies } from '../control-policies.ts';
import type { StreamAccess } from './control-access.ts';
import {
  type LinkContext,
  type LinkVerdict,
  MAX_BACKOFF_MS,
  type ReplicaConnection,
  ReplicaLink,
  type ReplicaRejection,
} from './replica-link.ts';
import { CLOSE_TIMEOUT_MS, type ControlMessage, type Hello, type ReplicaStream } from './replica-stream.ts';

/** Receives the messages of the control plane. */
export type ControlListener = {
  /**
   * Receives new policies. `lineage` identifies the policy registry that sent them. If the promise rejects, the stream
   * is closed.
   */
  policies(received: PolicyRevision, lineage: string): Promise<AppliedPolicies>;
  /**
   * Receives `Stops.list` (see control_service.proto), and returns the revision of the active list.
   * @throws Problem to close the stream.
   */
  stops(list: string): number;
  reply(reply: OwnerReply): void;
  taskReply(reply: TaskStoreReply): void;
  lateReply(reply: LateStoreReply): void;
  /** Receives the pod and namespace labels. If the promise rejects, the stream is closed. */
  labels?(received: Labels): Promise<AppliedLabels>;
  prices?(compressed: Uint8Array): void;
  approvalReply?(reply: ApprovalReply): void;
  gatewayPeers?(stream: ReplicaStream, peers: readonly GatewayPeer[]): void;
  gatewayReply?(reply: GatewayStoreReply): void;
  keyRecords?(stream: ReplicaStream, received: KeyRecords): void;
  usageStored?(stored: UsageStored): void;
  /** Called when the owners, or the streams to them, have changed. */
  changed(): void;
  /** The shards that this sidecar has ever used. */
  usedShards(): readonly number[];
};

export type ControlLinkOptions = {
  /** Replica addresses, as HOST:PORT. */
  readonly addresses: readonly string[];
  /**
   * Returns the credentials for a stream to this address.
   * @throws Problem (as a rejection) if no stream may be opened.
   */
  readonly access: (address: string) => Promise<StreamAccess>;
  /** Returns the hello message without its `lineage` field, which the link fills in. */
  readonly hello: () => Hello;
  /** The lineage (identifier) of the registry that the previous process used, or '' if there was none. */
  readonly lineage: string;
  /**
   * The file that ties the next process to the same registry. Undefined if the next process will accept any registry.
   */
  readonly keptIn: string | undefined;
  readonly listener: ControlListener;
  readonly clock: Clock;
  readonly log: Log;
};

/** The number of replicas in each state. */
export type ReplicaCounts = Readonly<Record<'connected' | 'lost' | ReplicaRejection, number>>;

/** The replicas and shard owners, as last announced. */
type OwnerTable = {
  readonly revision: bigint;
  /** Replica names by address. */
  readonly replicas: ReadonlyMap<string, string>;
  /** Owner names by shard. */
  readonly shards: ReadonlyMap<number, string>;
};

/** How often a sidecar that is shutting down checks for a connected replica. */
const LEAVE_POLL_MS = 50;

const OUTDATED = 'control replica is older than version 0.7 and is ignored: upgrade the control plane';
const FOREIGN = 'control replica uses another registry and is ignored: restart this sidecar to switch to it';
const FOREIGN_TO_SAVED =
  'control replica uses another registry and is ignored: to switch to it, delete the saved policies file and restart this sidecar, or replace its pod';

/** Maintains a stream to each replica. The constructor starts connecting. */
export class ControlLink {
  readonly #options: ControlLinkOptions;
  readonly #context: LinkContext;
  readonly #links = new Map<string, ReplicaLink>();
  #owners: OwnerTable = { revision: -1n, replicas: new Map(), shards: new Map() };
  /** This sidecar's position in a connect window. It is fixed, so that no announcement moves it earlier. */
  readonly #windowPosition = Math.random();
  #wasConnected = false;
  #fleetSize = 0;
  /** The last logged problem of each link, by address. */
  readonly #loggedProblems = new Map<string, 'lost' | ReplicaRejection>();
  /** The lineage of the registry in use; empty until the first welcome message. */
  #lineage: string;

  constructor(options: ControlLinkOptions) {
    this.#options = options;
    this.#lineage = options.lineage;
    this.#context = {
      clock: options.clock,
      access: options.access,
      hello: () => ({ ...options.hello(), lineage: this.#lineage }),
      welcomed: (welcome) => this.#judge(welcome),
      received: (message, stream) => this.#receive(message, stream),
      extraBackoffMs: (link) => this.#extraBackoffMs(link),
      changed: (link, problem) => this.#changed(link, problem),
    };
    for (const address of options.addresses) this.#add(address, 0);
  }

  /** The approximate number of sidecars, as last announced. */
  get fleetSize(): number {
    return this.#fleetSize;
  }

  /** The stream to the owner of a shard; undefined while the shard has no reachable owner. */
  streamOf(shard: number): ReplicaStream | undefined {
    const owner = this.#owners.shards.get(shard);
    return owner === undefined ? undefined : this.#connectionTo(owner)?.stream;
  }

  /** One stream to each connected replica. */
  get streams(): readonly ReplicaStream[] {
    return [...this.#links.values()].flatMap(({ connection }) => connection?.stream ?? []);
  }

  /** A stream to any replica that is not under backpressure; undefined if there is none. */
  get anyStream(): ReplicaStream | undefined {
    return [...this.#links.values()].find(({ connection }) => connection?.stream.isFull === false)?.connection
      ?.stream;
  }

  /** The number of replicas in each state. */
  get counts(): ReplicaCounts {
    const links = [...this.#links.values()].filter(({ spareFor }) => spareFor === undefined);
    const connected = links.filter(({ connection }) => connection !== undefined).length;
    const foreign = links.filter(({ rejection }) => rejection === 'foreign').length;
    const outdated = links.filter(({ rejection }) => rejection === 'outdated').length;
    return { connected, foreign, outdated, lost: links.length - connected - foreign - outdated };
  }

  /** Ends the long delays of a large fleet. Call it if the connected replicas may be unable to announce the others. */
  reconnectSoon(): void {
    for (const link of this.#links.values()) link.shortenBackoff(this.#windowPosition * MAX_BACKOFF_MS.known);
  }

  /** Closes every stream once its replica has received what was sent. Never rejects. */
  async close(): Promise<void> {
    await Promise.all([...this.#links.values()].map((link) => link.close()));
  }

  /**
   * Sends the sidecar's last reports to every connected replica, and closes the streams. Reconnects and sends them again
   * until a replica has read them, for up to `waitMs`. `takeReports` is called once, and only if a replica is connected.
   * Resolves to whether a replica has read them. Never rejects.
   */
  async leave(takeReports: () => readonly SidecarReport[], waitMs: number): Promise<boolean> {
    const { clock } = this.#options;
    const untilMs = clock.nowMs() + waitMs;
    let reports: readonly SidecarReport[] | undefined;
    for (const link of this.#links.values()) link.shortenBackoff(0);
    do {
      if (this.streams.length > 0) {
        reports ??= takeReports();
        if (await this.#closeWith(reports, untilMs - clock.nowMs())) return true;
        for (const link of this.#links.values()) link.connect(Math.random() * CONNECT_JITTER_MS);
      }
      if (clock.nowMs() < untilMs) await sleep(clock, LEAVE_POLL_MS);
    } while (clock.nowMs() < untilMs);
    await this.close();
    return false;
  }

  /** Closes every stream after the reports. Waits up to `waitMs` for the first replica, and briefly for the others. */
  async #closeWith(reports: readonly SidecarReport[], waitMs: number): Promise<boolean> {
    const { streams } = this;
    for (const value of reports.map(toReportMessage))
      for (const stream of streams) stream.send({ message: { case: 'report', value } });
    const closed = this.close();
    const hasRead = await Promise.all(
      streams.map(async (stream) => {
        const isRead = await stream.close(Math.max(waitMs, CLOSE_TIMEOUT_MS));
        if (isRead) for (const other of streams) void other.close();
        return isRead;
      }),
    );
    await closed;
    return hasRead.includes(true);
  }

  #add(address: string, delayMs: number): void {
    const link = new ReplicaLink(address, this.#context);
    this.#links.set(address, link);
    link.connect(delayMs);
  }

  #connectionTo(replica: string): ReplicaConnection | undefined {
    for (const { connection } of this.#links.values()) if (connection?.replica === replica) return connection;
    return undefined;
  }

  #judge({ replica, lineage, storesGatewayRecords }: Welcome): LinkVerdict {
    // A welcome has no version, but version 0.7 added this flag.
    if (!storesGatewayRecords) return 'outdated';
    if (this.#lineage !== '' && lineage !== this.#lineage) return 'foreign';
    this.#lineage = lineage;
    return this.#connectionTo(replica) === undefined ? 'taken' : 'spare';
  }

  #receive(message: ControlMessage, stream: ReplicaStream): void {
    const { listener } = this.#options;
    switch (message.case) {
      case 'policies':
        listener.policies(readPolicies(message.value), this.#lineage).then(
          ({ revision, problem }) =>
            stream.send({
              message: { case: 'policiesApplied', value: { revision: BigInt(revision), problem } },
            }),
          (error: unknown) => stream.fail(error),
        );
        return;
      case 'labels':
        listener.labels?.(message.value).then(
          (applied) => stream.send({ message: { case: 'labelsApplied', value: toAppliedMessage(applied) } }),
          (error: unknown) => stream.fail(error),
        );
        return;
      case 'owners':
        this.#applyOwners(message.value);
        this.#acknowledgeOwners(stream);
        return;
      case 'stops':
        this.#applyStops(message.value.list, stream);
        return;
      case 'prices':
        listener.prices?.(message.value.compressed);
        return;
      case 'approvalReply':
        listener.approvalReply?.(message.value);
        return;
      case 'usageStored':
        listener.usageStored?.(message.value);
        return;
      case 'gatewayPeers':
        listener.gatewayPeers?.(stream, message.value.peers);
        return;
      case 'gatewayReply':
        listener.gatewayReply?.(message.value);
        return;
      case 'keyRecords':
        listener.keyRecords?.(stream, message.value);
        return;
      case 'lateReply':
        listener.lateReply(message.value);
        return;
      case 'taskReply':
        listener.taskReply(message.value);
        return;
      case 'reply':
        listener.reply(readReply(message.value));
        return;
    }
  }

  #applyStops(list: string, stream: ReplicaStream): void {
    const revision = BigInt(this.#options.listener.stops(list));
    stream.send({ message: { case: 'stopsApplied', value: { revision } } });
  }

  #acknowledgeOwners(stream: ReplicaStream): void {
    const value = { revision: this.#owners.revision, asked: [...this.#options.listener.usedShards()] };
    stream.send({ message: { case: 'ownersTaken', value } });
  }

  #applyOwners({ revision, replicas, shards, sidecars }: Owners): void {
    // A replica that has just started may not know the size yet.
    this.#fleetSize = sidecars || this.#fleetSize;
    if (revision <= this.#owners.revision) return;
    this.#owners = {
      revision,
      replicas: new Map(replicas.map(({ address, name }) => [address, name])),
      shards: new Map(shards.map(({ shard, replica }) => [shard, replica])),
    };
    this.#connectAll();
    // Skip the backoff: a replica that has rejoined will soon own shards.
    for (const [address, name] of this.#owners.replicas)
      this.#links.get(address)?.shortenBackoff(this.#connectDelayMs(name));
    this.#options.listener.changed();
  }

  /** The delay before connecting to an announced replica. It is short if this sidecar may need the replica now. */
  #connectDelayMs(replica: string): number {
    const isNeeded = this.streams.length === 0 || [...this.#owners.shards.values()].includes(replica);
    return (
      this.#windowPosition * Math.max(CONNECT_JITTER_MS, isNeeded ? 0 : connectWindowMs(this.#fleetSize))
    );
  }

  /** A large fleet rarely polls a replica that has left, as long as the owners can announce its return. */
  #extraBackoffMs(link: ReplicaLink): number {
    const { replicas, shards } = this.#owners;
    const isServed = (name: string): boolean =>
      ![undefined, link.connection].includes(this.#connectionTo(name));
    const owners = [...replicas.values()].filter((name) => [...shards.values()].includes(name));
    const mayWait = !replicas.has(link.address) && owners.length > 0 && owners.every(isServed);
    return mayWait ? connectWindowMs(this.#fleetSize) * (1 + Math.random()) : 0;
  }

  /** Keeps exactly one stream to each replica, even if several addresses lead to it. */
  #connectAll(): void {
    for (const [address, name] of this.#owners.replicas) {
      if (!this.#links.has(address) && this.#connectionTo(name) === undefined)
        this.#add(address, this.#connectDelayMs(name));
    }
    for (const [address, link] of this.#links) {
      const { spareFor, connection } = link;
      const isKnown = this.#owners.replicas.has(address) || this.#options.addresses.includes(address);
      if (!isKnown && connection === undefined) {
        void link.close();
        this.#links.delete(address);
        this.#loggedProblems.delete(address);
      } else if (spareFor !== undefined && this.#connectionTo(spareFor) === undefined) {
        link.connect(this.#connectDelayMs(spareFor));
      }
    }
  }

  #changed(link: ReplicaLink, problem: Problem | undefined): void {
    this.#logChange(link, problem);
    if (link.connection === undefined) this.#connectAll();
    const isConnected = this.streams.length > 0;
    if (this.#wasConnected && !isConnected) this.reconnectSoon();
    this.#wasConnected = isConnected;
    this.#options.listener.changed();
  }

  /** Logs each change once, however many attempts fail in between. */
  #logChange(link: ReplicaLink, problem: Problem | undefined): void {
    const { log, keptIn } = this.#options;
    const { address } = link;
    const trouble = link.rejection ?? (problem && 'lost');
    if (trouble === this.#loggedProblems.get(address)) return;
    if (trouble === undefined) {
      this.#loggedProblems.delete(address);
      log.warn('reconnected to control replica', { address });
      return;
    }
    this.#loggedProblems.set(address, trouble);
    if (trouble === 'outdated') log.error(OUTDATED, { address });
    else if (trouble === 'foreign' && keptIn !== undefined)
      log.error(FOREIGN_TO_SAVED, { address, file: keptIn });
    else if (trouble === 'foreign') log.error(FOREIGN, { address });
    else log.warn('control replica is not connected', { address, ...toFields(problem) });
  }
}

/**
 * Returns the log fields for a problem. Network problems are logged without a stack trace, which would add no
 * information.
 */
function toFields(problem: Problem | undefined): LogFields {
  return problem?.cause === undefined ? { problem: problem?.message ?? '' } : { error: problem };
}
