// Sends numbered requests to any replica, and matches the replies.

import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import type { ReplicaStream } from './replica-stream.ts';

export type ReplicaRequestsOptions<Operation> = {
  readonly clock: Clock;
  /** The streams that are connected now. */
  streams(): readonly ReplicaStream[];
  send(stream: ReplicaStream, number: number, operation: Operation): void;
  /** Error messages for when no replica is available, and when a request gets no reply. */
  readonly noReplica: string;
  readonly noReply: string;
  /** Maximum requests in flight. It may not exceed the replica's limit, above which requests are dropped. */
  readonly maxSent?: number;
};

type Request<Operation, Reply> = {
  readonly operation: Operation;
  readonly preferred: ReplicaStream | undefined;
  /** Only the first call has an effect. */
  settle(reply: Reply | Problem): void;
};

/** It stays in flight after its caller has timed out, until the stream replies or has had the full timeout. */
type SentRequest<Operation, Reply> = Request<Operation, Reply> & {
  readonly stream: ReplicaStream;
  readonly timer: Timer;
};

/** The default of `maxSent`. Kept low to leave stream capacity for shared limit reports. */
const MAX_SENT = 8;
const MAX_WAITING = 4_096;

/**
 * How long a caller waits, including its time in the queue, and how long a stream has to reply. It must be longer than a
 * replica's timeout for etcd.
 */
const TIMEOUT_MS = 5_000;

export class ReplicaRequests<Operation, Reply> {
  readonly #options: ReplicaRequestsOptions<Operation>;
  /** Both maps are keyed by request number, oldest first. */
  readonly #waiting = new Map<number, Request<Operation, Reply>>();
  readonly #sent = new Map<number, SentRequest<Operation, Reply>>();
  #number = 0;
  /** Selects the stream to use. It advances to the next stream after a failure. */
  #choice = Math.floor(Math.random() * 1_000);

  constructor(options: ReplicaRequestsOptions<Operation>) {
    this.#options = options;
  }

  /**
   * Sends a request and resolves to its reply. It uses the `preferred` stream if that is among the `streams`.
   * @throws Problem (as a rejection): UNAVAILABLE, or the Problem that was passed to `receive`.
   */
  async request(operation: Operation, preferred?: ReplicaStream): Promise<Reply> {
    const { clock, noReply } = this.#options;
    if (this.#waiting.size >= MAX_WAITING) throw new Problem('UNAVAILABLE', noReply);
    this.#number = (this.#number + 1) >>> 0;
    const number = this.#number;
    return new Promise((resolve, reject) => {
      const settle = (reply: Reply | Problem): void => {
        if (reply instanceof Problem) reject(reply);
        else resolve(reply);
        timer.cancel();
        this.#waiting.delete(number);
      };
      const timer = clock.after(TIMEOUT_MS, () => settle(new Problem('UNAVAILABLE', noReply))).unref();
      this.#waiting.set(number, { operation, preferred, settle });
      this.advance();
    });
  }

  /** Handles a replica's reply. */
  receive(number: number, reply: Reply | Problem): void {
    this.#finish(number, reply);
    this.advance();
  }

  /** Fails the requests on streams that have ended, and sends waiting ones. Call it when the streams change. */
  advance(): void {
    const streams = this.#options.streams();
    for (const [number, { stream }] of this.#sent)
      if (!streams.includes(stream)) this.#finish(number, new Problem('UNAVAILABLE', this.#options.noReply));
    this.#sendWaiting(streams);
  }

  #sendWaiting(streams: readonly ReplicaStream[]): void {
    const { clock, noReplica, noReply, send, maxSent = MAX_SENT } = this.#options;
    const inTurn = [...streams.slice(this.#choice % streams.length), ...streams];
    for (const [number, request] of this.#waiting) {
      if (streams.length === 0) {
        request.settle(new Problem('UNAVAILABLE', noReplica));
        continue;
      }
      const stream =
        streams.find((each) => each === request.preferred) ?? inTurn.find(({ isFull }) => !isFull);
      if (stream === undefined || this.#sent.size >= maxSent) return;
      if (stream.isFull) continue;
      this.#waiting.delete(number);
      const timer = clock
        .after(TIMEOUT_MS, () => this.receive(number, new Problem('UNAVAILABLE', noReply)))
        .unref();
      this.#sent.set(number, { ...request, stream, timer });
      send(stream, number, request.operation);
    }
  }

  #finish(number: number, reply: Reply | Problem): void {
    const sent = this.#sent.get(number);
    if (sent === undefined) return;
    this.#sent.delete(number);
    sent.timer.cancel();
    if (reply instanceof Problem) this.#choice = this.#options.streams().indexOf(sent.stream) + 1;
    sent.settle(reply);
  }
}
