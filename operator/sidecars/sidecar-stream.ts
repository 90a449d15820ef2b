// The gRPC stream of one sidecar: validates and dispatches its messages, and sends responses. A faulty sidecar cannot
// affect the others: streams are read round-robin, one message at a time, and nothing is queued for a sidecar that is
// not reading.

import type { PeerCertificate } from 'node:tls';
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { type ServerDuplexStream, status } from '@grpc/grpc-js';
import type { SidecarReport } from '../../core/lease/protocol/reserve-messages.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import { NOTICED_RULES, type RunawayReport } from '../../core/notices/runaway-notices.ts';
import { isAboveNormal } from '../../core/policy/priority.ts';
import { type Quarantine, RUNAWAY_ID } from '../../core/runaways/quarantine.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { afterRunningFor } from '../../lib/runtime/stall-tolerant-timer.ts';
import { readInteger, readList } from '../../lib/wire/field.ts';
import { type AppliedLabels, readAppliedLabels } from '../../lib/wire/pod-labels.ts';
import { type PodTraffic, readTraffic } from '../../lib/wire/pod-traffic.ts';
import { checkFields, readReport } from '../../lib/wire/report-message.ts';
import { encodeOnce, type Received } from '../../lib/wire/service-definition.ts';
import type { ApprovalReply, ApprovalRequest } from '../../proto/gen/flyball/v1/approval_pb.ts';
import {
  type ConnectRequest,
  type ConnectRequestSchema,
  type ConnectResponse,
  ConnectResponseSchema,
  type GatewayPeer,
  type Hello,
  type Runaway,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { GatewayStoreReply, GatewayStoreRequest } from '../../proto/gen/flyball/v1/gateway_store_pb.ts';
import type { LateStoreReply, LateStoreRequest } from '../../proto/gen/flyball/v1/late_store_pb.ts';
import type { TaskStoreReply, TaskStoreRequest } from '../../proto/gen/flyball/v1/task_store_pb.ts';
import type { GatewayScope } from '../gateway/shared-owners.ts';
import { MessageBacklog } from './message-backlog.ts';
import type { RoundRobinQueue, Worker } from './round-robin-queue.ts';
import type { VerifiedIdentity } from './sidecar-access.ts';
import { checkCalls, readHello, type SidecarIdentity } from './sidecar-hello.ts';

/** The stream as grpc-js serves it. */
export type ConnectCall = ServerDuplexStream<Received<typeof ConnectRequestSchema>, ConnectResponse>;

type ResponseMessage = NonNullable<MessageInitShape<typeof ConnectResponseSchema>['message']>;

type Replies = {
  taskReply: TaskStoreReply;
  approvalReply: ApprovalReply;
  lateReply: LateStoreReply;
  gatewayReply: GatewayStoreReply;
};

/** The reports that sidecars send for the usage history and the web UI. */
export type UsageOrActivity = Extract<ConnectRequest['message'], { case: 'usage' | 'activity' }>;

/** Matches subject alternative names as Node formats them: comma-separated, and quoted if they contain a comma. */
const NAMES = /([^:]+):("(?:[^"\\]|\\.)*"|[^",]*)(?:, |$)/gy;

const SPIFFE = /^spiffe:\/\/[^/]+/i;
const NAMESPACE = /^\/ns\/([^/]+)/;
const POD = /^\/ns\/[^/]+\/pod\/([^/]+)/;

/** Wraps a message for one sidecar. */
export function toResponse(message: ResponseMessage): ConnectResponse {
  return create(ConnectResponseSchema, { message });
}

/** Wraps a message for many sidecars, so that it is encoded only once. */
export function toSharedResponse(message: ResponseMessage): ConnectResponse {
  return encodeOnce(ConnectResponseSchema, toResponse(message));
}

/** Receives the events of a stream. */
export interface SidecarStreamListener {
  /** Called once, after the hello. The stream is not read again before `resume`. */
  greeted(stream: SidecarStream, sidecar: SidecarIdentity, hello: Hello): void;
  applied(sidecar: SidecarIdentity, revision: number, problem: string): void;
  stopsApplied(sidecar: SidecarIdentity, revision: number): void;
  /**
   * Called when the sidecar acknowledges the shard owners at this revision. It has sent reserve requests only to the
   * shards in `asked`.
   */
  ownersAcknowledged(sidecar: SidecarIdentity, revision: number, asked: ReadonlySet<number>): void;
  reported(stream: SidecarStream, sidecar: SidecarIdentity, report: SidecarReport): void;
  /** Handles a task store request. Never rejects. */
  handleTask(sidecar: SidecarIdentity, request: TaskStoreRequest): Promise<TaskStoreReply>;
  /** Handles an approval request. Never rejects. */
  handleApproval(sidecar: SidecarIdentity, request: ApprovalRequest): Promise<ApprovalReply>;
  /** Handles a job store request. Never rejects. */
  handleJobRequest(sidecar: SidecarIdentity, request: LateStoreRequest): Promise<LateStoreReply>;
  /** Handles a request about a gateway's records. Never rejects. */
  handleGateway(scope: GatewayScope, request: GatewayStoreRequest): Promise<GatewayStoreReply>;
  runaway(sidecar: SidecarIdentity, report: RunawayReport): void;
  quarantine(sidecar: SidecarIdentity, quarantine: Quarantine): void;
  /** Receives a usage or activity report. A Problem that it throws ends the stream. */
  usageReported(stream: SidecarStream, sidecar: SidecarIdentity, message: UsageOrActivity): void;
  trafficSeen(sidecar: SidecarIdentity, traffic: PodTraffic): void;
  labelsApplied(sidecar: SidecarIdentity, labels: AppliedLabels): void;
  /** `scope` holds the sidecar's namespace and service account. A Problem that it throws ends the stream. */
  peerAnnounced(stream: SidecarStream, scope: string, peer: GatewayPeer): void;
  /** Called once. `problem` is set if the sidecar broke the protocol, or sent no hello in time. */
  ended(stream: SidecarStream, sidecar: SidecarIdentity | undefined, problem: Problem | undefined): void;
}

/** A sender that follows a stream: see `SidecarStream.observe`. */
export interface StreamObserver {
  /** Called when the stream's write buffer has drained. */
  drained?(stream: SidecarStream): void;
  /** Called when the stream has ended. */
  unsubscribe(stream: SidecarStream): void;
}

/** A message that was read ahead. An invalid one ends the stream only when it is handled. */
type Incoming = { readonly report?: SidecarReport; readonly handle: () => void };

const HELLO_FIRST = 'hello must be the first message';
const HELLO_TIMEOUT_MS = 5_000;

/** A new pod's first call should not wait for the reports of a whole fleet to a new owner. */
const URGENT_MS = 10_000;

/** The maximum number of outstanding requests per reply type. Further requests are dropped. */
const MAX_REQUESTS = { taskReply: 16, approvalReply: 128, lateReply: 16, gatewayReply: 16 } as const;

const MAX_POLICY_NAME = 253;
const MAX_AGENT = 256;
const MAX_SENTENCES = 512;

/** Serves one sidecar stream until either side ends it. */
export class SidecarStream implements Worker {
  readonly #clock: Clock;
  readonly #call: ConnectCall;
  readonly #verified: VerifiedIdentity | 'anybody';
  readonly #workQueue: RoundRobinQueue;
  readonly #listener: SidecarStreamListener;
  readonly #observers = new Set<StreamObserver>();
  readonly #helloTimer: Pick<Timer, 'cancel'>;
  readonly #urgentUntilMs: number;
  #sidecar: SidecarIdentity | undefined;
  readonly #backlog = new MessageBacklog(() => this.#read());
  /** As the sidecar claims it. Urgent streams together get only every other turn, so a false claim starves nobody. */
  #hasHighPriority = false;
  #isReading = true;
  #isOver = false;
  readonly #requests = { taskReply: 0, approvalReply: 0, lateReply: 0, gatewayReply: 0 };

  constructor(
    call: ConnectCall,
    verified: VerifiedIdentity | 'anybody',
    { turns, clock }: { readonly turns: RoundRobinQueue; readonly clock: Clock },
    listener: SidecarStreamListener,
  ) {
    this.#clock = clock;
    this.#call = call;
    this.#verified = verified;
    this.#workQueue = turns;
    this.#listener = listener;
    this.#urgentUntilMs = clock.nowMs() + URGENT_MS;
    this.#helloTimer = afterRunningFor(clock, HELLO_TIMEOUT_MS, () =>
      this.#break(new Problem('TIMEOUT', 'timed out waiting for hello')),
    );
    call.on('readable', () => turns.add(this));
    call.on('drain', () => {
      for (const observer of this.#observers) observer.drained?.(this);
    });
    const drainAndEnd = (): void => {
      // A sidecar that shuts down does not wait long for a busy replica, and its last report may still be buffered.
      while (this.#sidecar !== undefined && this.work());
      this.end();
    };
    call.on('end', drainAndEnd);
    call.on('cancelled', drainAndEnd);
  }

  /**
   * True while the write buffer is full because the sidecar is not reading. Anything sent now is buffered in memory.
   */
  get isFull(): boolean {
    return this.#call.writableNeedDrain;
  }

  get isUrgent(): boolean {
    return this.#hasHighPriority || this.#clock.nowMs() < this.#urgentUntilMs;
  }

  /** Sends a message, unless the stream has ended. `sent` is called once the message is written. */
  send(response: ConnectResponse, sent?: () => void): void {
    if (!this.#isOver) this.#call.write(response, sent);
  }

  /** Adds an observer to a stream that has not ended. Observers are called in the order in which they were added. */
  observe(observer: StreamObserver): void {
    this.#observers.add(observer);
  }

  /** Ends the stream. With a `reason` the status is UNAVAILABLE, so the sidecar retries elsewhere or later. */
  end(reason?: string): void {
    if (this.#isOver) return;
    this.#finish(undefined);
    if (reason === undefined) this.#call.end();
    else this.#call.emit('error', { code: status.UNAVAILABLE, details: reason });
  }

  /** Resumes reading after the hello. */
  resume(): void {
    this.#isReading = true;
    this.#workQueue.add(this);
  }

  /** Handles one message. Returns whether more are waiting. */
  work(): boolean {
    if (!this.#isReading) return false;
    // Nothing is read ahead of the hello, because the stream then pauses.
    const incoming = this.#sidecar === undefined ? this.#read() : this.#backlog.take();
    if (incoming === undefined || this.#isOver) return false;
    try {
      incoming.handle();
    } catch (error) {
      this.#break(toProblem(error));
    }
    return this.#backlog.length + this.#call.readableLength > 0;
  }

  #read(): Incoming | undefined {
    const received: Received<typeof ConnectRequestSchema> | null = this.#call.read();
    if (received === null) return undefined;
    try {
      const { message } = readRequest(received);
      if (message.case !== 'report') return { handle: () => this.#handleMessage(message) };
      const sidecar = this.#sidecar;
      if (sidecar === undefined) throw new Problem('INVALID', HELLO_FIRST);
      const report = readReport(message.value);
      checkCalls(sidecar, report);
      this.#hasHighPriority = isAboveNormal(report.priorities);
      return { report, handle: () => this.#listener.reported(this, sidecar, report) };
    } catch (error) {
      return { handle: () => this.#break(toProblem(error)) };
    }
  }

  #handleMessage(message: Exclude<ConnectRequest['message'], { case: 'report' }>): void {
    const sidecar = this.#sidecar;
    if (sidecar === undefined) {
      if (message.case !== 'hello') throw new Problem('INVALID', HELLO_FIRST);
      this.#greet(message.value);
      return;
    }
    switch (message.case) {
      case 'hello':
        throw new Problem('INVALID', 'received a duplicate hello');
      case 'policiesApplied': {
        const { revision, problem } = message.value;
        this.#listener.applied(sidecar, readInteger('policies_applied.revision', revision), problem);
        return;
      }
      case 'stopsApplied':
        this.#listener.stopsApplied(sidecar, readInteger('stops_applied.revision', message.value.revision));
        return;
      case 'ownersTaken': {
        const { revision, asked } = message.value;
        const shards = new Set(readList('owners_taken.asked', asked, SHARDS));
        this.#listener.ownersAcknowledged(sidecar, readInteger('owners_taken.revision', revision), shards);
        return;
      }
      case 'taskRequest':
      case 'approvalRequest':
      case 'lateRequest':
      case 'gatewayRequest':
        this.#handleRequest(sidecar, message);
        return;
      case 'runaway':
        this.#runaway(sidecar, message.value);
        return;
      case 'quarantine':
        this.#quarantine(sidecar, message.value);
        return;
      case 'usage':
      case 'activity':
        this.#listener.usageReported(this, sidecar, message);
        return;
      case 'podTraffic':
        this.#listener.trafficSeen(sidecar, readTraffic(message.value));
        return;
      case 'labelsApplied':
        this.#listener.labelsApplied(sidecar, readAppliedLabels(message.value));
        return;
      case 'gatewayPeer': {
        const { namespace, serviceAccount } = this.#scopeOf(sidecar);
        this.#listener.peerAnnounced(this, [namespace, serviceAccount].join('\n'), message.value);
        return;
      }
      case undefined:
        // A newer sidecar may send messages that this version does not know.
        return;
    }
  }

  #handleRequest(
    sidecar: SidecarIdentity,
    message: Extract<ConnectRequest['message'], { case: `${string}Request` }>,
  ): void {
    switch (message.case) {
      case 'taskRequest':
        this.#reply('taskReply', () => this.#listener.handleTask(sidecar, message.value));
        return;
      case 'approvalRequest':
        this.#reply('approvalReply', () => this.#listener.handleApproval(sidecar, message.value));
        return;
      case 'lateRequest':
        this.#reply('lateReply', () => this.#listener.handleJobRequest(sidecar, message.value));
        return;
      case 'gatewayRequest':
        this.#reply('gatewayReply', () =>
          this.#listener.handleGateway(this.#scopeOf(sidecar), message.value),
        );
        return;
    }
  }

  #scopeOf({ namespace }: SidecarIdentity): GatewayScope {
    const verified = this.#verified;
    return {
      namespace,
      serviceAccount: verified === 'anybody' ? undefined : (verified.serviceAccount ?? ''),
    };
  }

  #reply<Kind extends keyof Replies>(kind: Kind, serve: () => Promise<Replies[Kind]>): void {
    if (this.#requests[kind] === MAX_REQUESTS[kind]) return;
    this.#requests[kind] += 1;
    void serve().then((value) =>
      // The cast is safe: `Replies` pairs each kind with its message.
      this.send(toResponse({ case: kind, value } as ResponseMessage), () => {
        this.#requests[kind] -= 1;
      }),
    );
  }

  /** Ignores a report about a rule that only newer versions have. */
  #runaway(sidecar: SidecarIdentity, message: Runaway): void {
    const rule = NOTICED_RULES.find((known) => known === message.rule);
    if (rule === undefined) return;
    const agent = toPrintable(message.agent, MAX_AGENT);
    this.#listener.runaway(sidecar, {
      rule,
      agent,
      sentences: toPrintable(message.sentences, MAX_SENTENCES),
    });
  }

  #quarantine(sidecar: SidecarIdentity, { runaway, policy, reason }: Quarantine): void {
    if (!RUNAWAY_ID.test(runaway)) throw new Problem('INVALID', 'quarantine.runaway is not a valid id');
    if (policy.length > MAX_POLICY_NAME)
      throw new Problem('INVALID', 'quarantine.policy is not a valid name');
    this.#listener.quarantine(sidecar, { runaway, policy, reason });
  }

  #greet(hello: Hello): void {
    const sidecar = readHello(hello, this.#verified === 'anybody' ? { podUid: '' } : this.#verified);
    checkIdentity(sidecar, this.#verified);
    checkCertificate(this.#call.getAuthContext().sslPeerCertificate, sidecar);
    this.#sidecar = sidecar;
    this.#helloTimer.cancel();
    this.#isReading = false;
    this.#listener.greeted(this, sidecar, hello);
  }

  /** Ends the stream, and sends the problem to the sidecar. */
  #break(problem: Problem): void {
    if (this.#isOver) return;
    this.#finish(problem);
    this.#call.emit('error', { code: problem.meaning.grpcCode, details: problem.message });
  }

  #finish(problem: Problem | undefined): void {
    this.#isOver = true;
    this.#helloTimer.cancel();
    this.#workQueue.remove(this);
    for (const observer of this.#observers) observer.unsubscribe(this);
    this.#listener.ended(this, this.#sidecar, problem);
  }
}

function checkIdentity({ namespace, name }: SidecarIdentity, verified: VerifiedIdentity | 'anybody'): void {
  if (verified === 'anybody' || (verified.namespace === namespace && verified.name === name)) return;
  const who = `${verified.namespace}/${verified.name}`;
  throw new Problem(
    'FORBIDDEN',
    `${who} claims to be ${namespace}/${name}: a sidecar may only use its own identity`,
  );
}

function readRequest(received: Received<typeof ConnectRequestSchema>): ConnectRequest {
  if (received.bytes !== undefined) checkFields(received.bytes);
  if (received.message === undefined)
    throw new Problem('INVALID', 'the message does not conform to the protocol');
  return received.message;
}

// Checks the identity in a sidecar's certificate. The identity is a SPIFFE ID (https://spiffe.io, "SPIFFE-ID" and
// "X509-SVID"), and is the only URI among the certificate's names. Its form is spiffe://DOMAIN/ns/NAMESPACE/pod/NAME.
// Without `/pod/NAME`, it covers an entire namespace.

/**
 * Checks that the certificate does not name another sidecar. A certificate without a recognized name is valid for any
 * sidecar, like a token. Throws a Problem (FORBIDDEN) if the check fails.
 */
function checkCertificate(
  certificate: PeerCertificate | undefined,
  { namespace, name }: Pick<SidecarIdentity, 'namespace' | 'name'>,
): void {
  const names = certificate?.subjectaltname ?? '';
  const ids = [...names.matchAll(NAMES)].flatMap(([, kind, text = '']) =>
    kind === 'URI' && SPIFFE.test(text) ? text : [],
  );
  if (ids.length !== 1 && /spiffe:/i.test(names))
    throw new Problem('FORBIDDEN', 'the certificate must have exactly one valid SPIFFE ID');
  const [id = ''] = ids;
  const path = id.replace(SPIFFE, '');
  const isOther = [[NAMESPACE, namespace] as const, [POD, name] as const].some(
    ([part, said]) => (part.exec(path)?.[1] ?? said) !== said,
  );
  if (isOther)
    throw new Problem(
      'FORBIDDEN',
      `the certificate is for ${id}, but the sidecar claims to be ${namespace}/${name}`,
    );
}
