// A scripted control plane that uses real streams and has a real owner for every shard.

import { createServer, type Server as NetServer, type Socket } from 'node:net';
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { ShardOwner } from '../../../core/lease/owner/shard-owner.ts';
import { planShard } from '../../../core/lease/owner/shard-rules.ts';
import type { SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { SHARDS } from '../../../core/lease/protocol/shard.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import type { Timer } from '../../../lib/runtime/clock.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { toPoliciesMessage } from '../../../lib/wire/policies-message.ts';
import { toReplyMessage } from '../../../lib/wire/reply-message.ts';
import { readReport } from '../../../lib/wire/report-message.ts';
import { addService, type Received } from '../../../lib/wire/service-definition.ts';
import {
  type ConnectRequestSchema,
  type ConnectResponse,
  ConnectResponseSchema,
  ControlService,
  type Hello,
  type LabelsApplied,
  type LabelsSchema,
  type OwnersSchema,
  type PoliciesApplied,
} from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { createTextSource } from '../../text-source.ts';
import { testClock } from '../../time/test-clock.ts';

type Stream = ServerDuplexStream<Received<typeof ConnectRequestSchema>, ConnectResponse>;
type Session = { readonly stream: Stream; readonly hello: Hello };

/** A new owner grants nothing for a second. Tests do not wait for that. */
const STARTED_BEFORE_MS = 60_000;

/** How often a frozen replica checks whether it may continue. */
const FROZEN_MS = 100;

/** One replica that owns every shard. */
export class ScriptedControl {
  /** The sidecars that have connected, oldest first. */
  readonly hellos: Hello[] = [];
  /** The acknowledgements received, oldest first. */
  readonly applied: PoliciesApplied[] = [];
  readonly appliedLabels: LabelsApplied[] = [];
  /** The distinct reserve requests received so far. */
  readonly asks = new Set<string>();
  /** While true, messages are neither read nor sent. */
  isFrozen = false;
  /** While true, new streams are welcomed as by a version older than 0.7. */
  isOutdated = false;
  lineage = 'registry';
  sidecarSettings = '';
  readonly #name: string;
  readonly #server = new Server();
  readonly #injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
  readonly #listener: NetServer;
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<Session>();
  readonly #owners = new Map<number, ShardOwner>();
  readonly #clock = testClock();
  #waker: Timer | undefined;
  #policies: readonly Policy[] = [];
  #documents: readonly string[] = [];
  #reported = Promise.withResolvers<void>();
  #revision = 0;
  #epoch = 1;
  #port = 0;
  #isOwner = true;

  private constructor(name: string) {
    this.#name = name;
    addService(this.#server, ControlService, {
      connect: (stream) => this.#accept(stream),
      draw: (_, respond) => respond({ details: 'this is no hub' }),
      syncStops: (_, respond) => respond({ details: 'this is no hub' }),
    });
    this.#listener = createServer((socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
      this.#injector.injectConnection(socket);
    });
  }

  /** Listens on a free port. */
  static async start(policies: string, name = 'a'): Promise<ScriptedControl> {
    const control = new ScriptedControl(name);
    control.#port = await listen(control.#listener, '127.0.0.1', 0);
    if (policies !== '') await control.publish(policies);
    return control;
  }

  /** The number of open streams. */
  get streams(): number {
    return this.#sessions.size;
  }

  /** The listen address, as HOST:PORT. */
  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  /** Activates new policies here and on every sidecar. `sent` overrides the documents that sidecars receive. */
  async publish(policies: string, sent?: readonly string[]): Promise<void> {
    const load = await createTextSource(policies).load();
    if (load.kind === 'broken') throw new Error('the policies of a test are broken');
    this.#policies = load.policies;
    this.send(sent ?? load.documents);
  }

  /** Sends documents without validating them. `isPartial` tells the owners that not all of them could be parsed. */
  send(documents: readonly string[], isPartial = false): void {
    this.#documents = documents;
    this.#revision += 1;
    for (const [shard, owner] of this.#owners)
      owner.apply({ ...planShard(this.#policies, shard, this.#revision), isPartial }, this.#clock.nowMs());
    for (const { stream } of this.#sessions) this.#sendPolicies(stream);
    this.#wakeAfter(1);
  }

  /** Resolves when the next report has arrived. */
  nextReport(): Promise<void> {
    return this.#reported.promise;
  }

  /** Sends labels to every connected sidecar. */
  sendLabels(value: MessageInitShape<typeof LabelsSchema>): void {
    for (const { stream } of this.#sessions) say(stream, { case: 'labels', value });
  }

  /** Replaces every shard's owner without a handover. */
  replaceOwners(): void {
    this.#epoch += 1;
    this.#owners.clear();
  }

  /** Removes all owners, and notifies the sidecars. */
  disown(): void {
    this.#epoch += 1;
    this.#owners.clear();
    this.#isOwner = false;
    for (const { stream } of this.#sessions) say(stream, { case: 'owners', value: this.#ownership() });
  }

  /** Announces other replicas, and the size of the fleet. This replica no longer owns the shards in `moved`. */
  announce(
    others: readonly ScriptedControl[],
    sidecars: number,
    moved: Record<number, ScriptedControl>,
  ): void {
    this.#epoch += 1;
    const { revision, shards = [] } = this.#ownership();
    const value = {
      revision: revision ?? 0n,
      sidecars,
      replicas: [this, ...others].map((each) => ({ name: each.#name, address: each.address })),
      shards: shards.map((each, shard) => ({ ...each, replica: (moved[shard] ?? this).#name })),
    };
    for (const { stream } of this.#sessions) say(stream, { case: 'owners', value });
  }

  /** Drops every connection. Sidecars may reconnect. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Stops listening and breaks every connection. */
  async close(): Promise<void> {
    if (!this.#listener.listening) return;
    const closed = new Promise((resolve) => this.#listener.close(resolve));
    this.cut();
    await closed;
    this.#server.forceShutdown();
    this.#waker?.cancel();
  }

  #take(instance: string, report: SidecarReport): void {
    this.#reported.resolve();
    this.#reported = Promise.withResolvers();
    this.#ownerOf(report.shard).applyReport(instance, report, this.#clock.nowMs());
    if (report.epoch > 0) for (const { id } of report.reserveRequests) this.asks.add(`${instance}/${id}`);
    this.#answer();
  }

  #accept(stream: Stream): void {
    let session: Session | undefined;
    stream.on('data', ({ message }: Received<typeof ConnectRequestSchema>) => {
      const said = message?.message;
      if (this.isFrozen || said === undefined) return;
      if (said.case === 'hello') session = this.#welcome(stream, said.value);
      if (said.case === 'policiesApplied') this.applied.push(said.value);
      if (said.case === 'labelsApplied') this.appliedLabels.push(said.value);
      if (said.case === 'report' && session !== undefined)
        this.#take(session.hello.instance, readReport(said.value));
    });
    stream.on('error', () => undefined);
    stream.on('end', () => stream.end());
    stream.on('close', () => session && this.#sessions.delete(session));
  }

  #welcome(stream: Stream, hello: Hello): Session {
    const session = { stream, hello };
    this.#sessions.add(session);
    this.hellos.push(hello);
    say(stream, {
      case: 'welcome',
      value: {
        replica: this.#name,
        lineage: this.lineage,
        sidecarSettings: this.sidecarSettings,
        storesGatewayRecords: !this.isOutdated,
      },
    });
    if (this.#revision > 0) this.#sendPolicies(stream);
    say(stream, { case: 'owners', value: this.#ownership() });
    return session;
  }

  #sendPolicies(stream: Stream): void {
    const value = toPoliciesMessage({ revision: this.#revision, documents: this.#documents });
    say(stream, { case: 'policies', value });
  }

  #ownership(): MessageInitShape<typeof OwnersSchema> {
    const epoch = BigInt(this.#epoch);
    return {
      revision: epoch,
      replicas: [{ name: this.#name, address: this.address }],
      shards: Array.from({ length: this.#isOwner ? SHARDS : 0 }, (_, shard) => ({
        shard,
        replica: this.#name,
        epoch,
      })),
    };
  }

  #ownerOf(shard: number): ShardOwner {
    const known = this.#owners.get(shard);
    if (known !== undefined) return known;
    const sinceMs = this.#clock.nowMs() - STARTED_BEFORE_MS;
    const start = { shard, epoch: this.#epoch, isFirst: false, saved: [], expected: new Set<string>() };
    const owner = new ShardOwner(start, { nowMs: sinceMs, wallMs: this.#clock.wallMs() - STARTED_BEFORE_MS });
    owner.apply(planShard(this.#policies, shard, this.#revision), this.#clock.nowMs());
    this.#owners.set(shard, owner);
    return owner;
  }

  #wakeAfter(delayMs: number): void {
    this.#waker?.cancel();
    if (this.#owners.size === 0 || !this.#listener.listening) return;
    this.#waker = this.#clock.after(delayMs, () =>
      this.isFrozen ? this.#wakeAfter(FROZEN_MS) : this.#wake(),
    );
  }

  #wake(): void {
    for (const owner of this.#owners.values()) owner.wake(this.#clock.nowMs(), this.#clock.wallMs());
    this.#answer();
  }

  /** Saves the owners' usage immediately and sends their replies. */
  #answer(): void {
    for (const owner of this.#owners.values()) {
      const due = owner.takeDueUsage();
      if (due !== undefined) owner.usageSaved(due, this.#clock.nowMs());
      for (const [instance, reply] of owner.takeReplies(this.#clock.nowMs())) {
        for (const { stream, hello } of this.#sessions)
          if (hello.instance === instance) say(stream, { case: 'reply', value: toReplyMessage(reply) });
      }
    }
    const dueMs = Math.min(...[...this.#owners.values()].map(({ nextWakeMs }) => nextWakeMs));
    this.#wakeAfter(Math.max(1, dueMs - this.#clock.nowMs()));
  }
}

type SentMessage = Exclude<MessageInitShape<typeof ConnectResponseSchema>['message'], undefined>;

function say(stream: Stream, message: SentMessage): void {
  stream.write(create(ConnectResponseSchema, { message }));
}
