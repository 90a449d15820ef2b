// The stream of one sidecar: who it is, what it is told, and what it reports. Whatever it sends, it hurts only itself: it is read
// one message at a time, in turn with the others, and what it does not read is not kept for it.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { type ServerDuplexStream, status } from '@grpc/grpc-js';
import type { Report } from '../../core/lease/protocol/reserve-messages.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import { NOTICED_RULES, type RunawayReport } from '../../core/notice/runaway-notices.ts';
import { type Quarantine, RUNAWAY_ID } from '../../core/runaway/quarantine.ts';
import type { ApprovalReply, ApprovalRequest } from '../../proto/gen/flyball/v1/approval_pb.ts';
import {
  type ConnectRequest,
  type ConnectRequestSchema,
  type ConnectResponse,
  ConnectResponseSchema,
  type Hello,
  type Runaway,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { TaskStoreReply, TaskStoreRequest } from '../../proto/gen/flyball/v1/task_store_pb.ts';
import { toPrintable } from '../../runtime/printable.ts';
import { Problem, toProblem } from '../../runtime/problem.ts';
import { readList, readWhole } from '../../wire/field.ts';
import { type PodTraffic, readTraffic } from '../../wire/pod-traffic.ts';
import { checkFields, readReport } from '../../wire/report-message.ts';
import { encodeOnce, type Received } from '../../wire/service-definition.ts';
import type { ProvenIdentity } from './sidecar-access.ts';
import { checkCertificate } from './sidecar-certificate.ts';
import { checkCalls, readHello, type SidecarIdentity } from './sidecar-hello.ts';
import type { TurnQueue, Worker } from './turn-queue.ts';

/** The stream as grpc-js serves it. */
export type ConnectCall = ServerDuplexStream<Received<typeof ConnectRequestSchema>, ConnectResponse>;

type Told = NonNullable<MessageInitShape<typeof ConnectResponseSchema>['message']>;

/** What sidecars report for the history and the page. */
export type ToldUse = Extract<ConnectRequest['message'], { case: 'usage' | 'activity' }>;

/** The message that tells sidecars something. */
export function toResponse(message: Told): ConnectResponse {
  return create(ConnectResponseSchema, { message });
}

/** The same for many of them. */
export function toSharedResponse(message: Told): ConnectResponse {
  return encodeOnce(ConnectResponseSchema, toResponse(message));
}

/** Who hears of a stream. */
export interface StreamListener {
  /** The sidecar has said who it is. Once. Nothing more is read before `admit`. */
  greeted(stream: SidecarStream, sidecar: SidecarIdentity): void;
  applied(sidecar: SidecarIdentity, revision: number, problem: string): void;
  /** It has heard who owns what as of this revision, and never asked anything of other shards than these. */
  ownersTaken(sidecar: SidecarIdentity, revision: number, asked: ReadonlySet<number>): void;
  reported(stream: SidecarStream, sidecar: SidecarIdentity, report: Report): void;
  /** Never rejects. */
  answerTask(sidecar: SidecarIdentity, request: TaskStoreRequest): Promise<TaskStoreReply>;
  /** Never rejects. */
  answerApproval(sidecar: SidecarIdentity, request: ApprovalRequest): Promise<ApprovalReply>;
  runaway(sidecar: SidecarIdentity, report: RunawayReport): void;
  quarantine(sidecar: SidecarIdentity, quarantine: Quarantine): void;
  /** A Problem that it throws ends the stream. */
  toldUse(stream: SidecarStream, sidecar: SidecarIdentity, message: ToldUse): void;
  trafficSeen(sidecar: SidecarIdentity, traffic: PodTraffic): void;
  /** It reads again. */
  drained(stream: SidecarStream): void;
  /** `problem`: the sidecar broke the protocol. Once. */
  ended(stream: SidecarStream, sidecar: SidecarIdentity | undefined, problem: Problem | undefined): void;
}

/** From the beginning to the hello. */
const HELLO_TIMEOUT_MS = 5_000;

/** Requests about tasks whose replies have not left yet. */
const MAX_TASK_REQUESTS = 16;

/** The same about approvals. */
const MAX_APPROVAL_REQUESTS = 128;

const MAX_POLICY_NAME = 253;
const MAX_AGENT = 256;
const MAX_SENTENCES = 512;

/** See above. */
export class SidecarStream implements Worker {
  readonly #call: ConnectCall;
  readonly #proven: ProvenIdentity | 'anybody';
  readonly #turns: TurnQueue;
  readonly #listener: StreamListener;
  readonly #patience: NodeJS.Timeout;
  #sidecar: SidecarIdentity | undefined;
  #isAdmitted = true;
  #isOver = false;
  #taskRequests = 0;
  #approvalRequests = 0;

  constructor(
    call: ConnectCall,
    proven: ProvenIdentity | 'anybody',
    turns: TurnQueue,
    listener: StreamListener,
  ) {
    this.#call = call;
    this.#proven = proven;
    this.#turns = turns;
    this.#listener = listener;
    this.#patience = setTimeout(
      () => this.#break(new Problem('INVALID', 'hello did not come')),
      HELLO_TIMEOUT_MS,
    );
    call.on('readable', () => turns.add(this));
    call.on('drain', () => listener.drained(this));
    call.on('end', () => this.end());
    call.on('cancelled', () => this.end());
  }

  /** The sidecar does not read: what is sent now waits in memory. */
  get isFull(): boolean {
    return this.#call.writableNeedDrain;
  }

  /** Tells the sidecar something; does nothing once the stream is over. `sent`: it is on its way. */
  tell(response: ConnectResponse, sent?: () => void): void {
    if (!this.#isOver) this.#call.write(response, sent);
  }

  /** Ends the stream, and says why where the sidecar should try again elsewhere or later. */
  end(reason?: string): void {
    if (this.#isOver) return;
    this.#finish(undefined);
    if (reason === undefined) this.#call.end();
    else this.#call.emit('error', { code: status.UNAVAILABLE, details: reason });
  }

  /** Goes on to read after the hello. */
  admit(): void {
    this.#isAdmitted = true;
    this.#turns.add(this);
  }

  /** Takes in one message. */
  work(): boolean {
    if (!this.#isAdmitted) return false;
    const received: Received<typeof ConnectRequestSchema> | null = this.#call.read();
    if (received === null || this.#isOver) return false;
    try {
      this.#take(readRequest(received));
    } catch (error) {
      this.#break(toProblem(error));
    }
    return this.#call.readableLength > 0;
  }

  #take({ message }: ConnectRequest): void {
    const sidecar = this.#sidecar;
    if (sidecar === undefined) {
      if (message.case !== 'hello') throw new Problem('INVALID', 'hello must come first');
      this.#greet(message.value);
      return;
    }
    switch (message.case) {
      case 'hello':
        throw new Problem('INVALID', 'hello came twice');
      case 'policiesApplied': {
        const { revision, problem } = message.value;
        this.#listener.applied(sidecar, readWhole('policies_applied.revision', revision), problem);
        return;
      }
      case 'report': {
        const report = readReport(message.value);
        checkCalls(sidecar, report);
        this.#listener.reported(this, sidecar, report);
        return;
      }
      case 'ownersTaken': {
        const { revision, asked } = message.value;
        const shards = new Set(readList('owners_taken.asked', asked, SHARDS));
        this.#listener.ownersTaken(sidecar, readWhole('owners_taken.revision', revision), shards);
        return;
      }
      case 'taskRequest':
        void this.#answerTask(sidecar, message.value);
        return;
      case 'approvalRequest':
        void this.#answerApproval(sidecar, message.value);
        return;
      case 'runaway':
        this.#runaway(sidecar, message.value);
        return;
      case 'quarantine':
        this.#quarantine(sidecar, message.value);
        return;
      case 'usage':
      case 'activity':
        this.#listener.toldUse(this, sidecar, message);
        return;
      case 'podTraffic':
        this.#listener.trafficSeen(sidecar, readTraffic(message.value));
        return;
      case undefined:
        // A sidecar of a later version may say what is not known here.
        return;
    }
  }

  async #answerApproval(sidecar: SidecarIdentity, request: ApprovalRequest): Promise<void> {
    if (this.#approvalRequests === MAX_APPROVAL_REQUESTS) return;
    this.#approvalRequests += 1;
    const value = await this.#listener.answerApproval(sidecar, request);
    this.tell(toResponse({ case: 'approvalReply', value }), () => {
      this.#approvalRequests -= 1;
    });
  }

  async #answerTask(sidecar: SidecarIdentity, request: TaskStoreRequest): Promise<void> {
    if (this.#taskRequests === MAX_TASK_REQUESTS) return;
    this.#taskRequests += 1;
    const value = await this.#listener.answerTask(sidecar, request);
    this.tell(toResponse({ case: 'taskReply', value }), () => {
      this.#taskRequests -= 1;
    });
  }

  /** One of a rule that only later versions have is left out. */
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
    if (!RUNAWAY_ID.test(runaway)) throw new Problem('INVALID', 'quarantine.runaway is no id');
    if (policy.length > MAX_POLICY_NAME) throw new Problem('INVALID', 'quarantine.policy is no name');
    this.#listener.quarantine(sidecar, { runaway, policy, reason });
  }

  #greet(hello: Hello): void {
    const sidecar = readHello(hello, this.#proven === 'anybody' ? { podUid: '' } : this.#proven);
    checkProof(sidecar, this.#proven);
    checkCertificate(this.#call.getAuthContext().sslPeerCertificate, sidecar);
    this.#sidecar = sidecar;
    clearTimeout(this.#patience);
    this.#isAdmitted = false;
    this.#listener.greeted(this, sidecar);
  }

  /** The sidecar hears what was wrong, and the stream is over. */
  #break(problem: Problem): void {
    if (this.#isOver) return;
    this.#finish(problem);
    this.#call.emit('error', { code: problem.meaning.grpcCode, details: problem.message });
  }

  #finish(problem: Problem | undefined): void {
    this.#isOver = true;
    clearTimeout(this.#patience);
    this.#turns.remove(this);
    this.#listener.ended(this, this.#sidecar, problem);
  }
}

function checkProof({ namespace, name }: SidecarIdentity, proven: ProvenIdentity | 'anybody'): void {
  if (proven === 'anybody' || (proven.namespace === namespace && proven.name === name)) return;
  const who = `${proven.namespace}/${proven.name}`;
  throw new Problem(
    'FORBIDDEN',
    `${who} says that it is ${namespace}/${name}: it may speak for itself alone`,
  );
}

function readRequest(received: Received<typeof ConnectRequestSchema>): ConnectRequest {
  if (received.bytes !== undefined) checkFields(received.bytes);
  if (received.message === undefined) throw new Problem('INVALID', 'the message is none of the contract');
  return received.message;
}
