// Sends numbered requests to any replica, and matches the replies.

import type { Clock } from '../../../lib/runtime/clock.ts';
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
};

type Request<Operation, Reply> = {
  readonly operation: Operation;
  readonly preferred: ReplicaStream | undefined;
  settle(reply: Reply | Problem): void;
};

/** Maximum requests in flight. Kept low to leave stream capacity for shared limit reports. */
const MAX_SENT = 8;
const MAX_WAITING = 4_096;

/** The request timeout. It must be longer than a replica's timeout for etcd. */
const TIMEOUT_MS = 5_000;

export class ReplicaRequests<Operation, Reply> {
  readonly #options: ReplicaRequestsOptions<Operation>;
  /** Both maps are keyed by request number, oldest first. */
  readonly #waiting = new Map<number, Request<Operation, Reply>>();
  readonly #sent = new Map<number, Request<Operation, Reply> & { readonly stream: ReplicaStream }>();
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
    const { noReply } = this.#options;
    if (this.#waiting.size >= MAX_WAITING) throw new Problem('UNAVAILABLE', noReply);
    this.#number = (this.#number + 1) >>> 0;
    const number = this.#number;
    return new Promise((resolve, reject) => {
      const settle = (reply: Reply | Problem): void => {
        if (reply instanceof Problem) {
          this.#avoid(this.#sent.get(number)?.stream);
          reject(reply);
        } else resolve(reply);
        timer.cancel();
        this.#waiting.delete(number);
        this.#sent.delete(number);
      };
      const timer = this.#options.clock
        .after(TIMEOUT_MS, () => {
          settle(new Problem('UNAVAILABLE', noReply));
          this.advance();
        })
        .unref();
      this.#waiting.set(number, { operation, preferred, settle });
      this.advance();
    });
  }

  /** Handles a replica's reply. */
  receive(number: number, reply: Reply | Problem): void {
    this.#sent.get(number)?.settle(reply);
    this.advance();
  }

  /** Fails the requests on streams that have ended, and sends waiting ones. Call it when the streams change. */
  advance(): void {
    const streams = this.#options.streams();
    for (const { stream, settle } of this.#sent.values())
      if (!streams.includes(stream)) settle(new Problem('UNAVAILABLE', this.#options.noReply));
    this.#sendWaiting(streams);
  }

  #sendWaiting(streams: readonly ReplicaStream[]): void {
    const { noReplica, send } = this.#options;
    const inTurn = [...streams.slice(this.#choice % streams.length), ...streams];
    for (const [number, request] of this.#waiting) {
      if (streams.length === 0) {
        request.settle(new Problem('UNAVAILABLE', noReplica));
        continue;
      }
      const stream =
        streams.find((each) => each === request.preferred) ?? inTurn.find(({ isFull }) => !isFull);
      if (stream === undefined || this.#sent.size >= MAX_SENT) return;
      if (stream.isFull) continue;
      this.#waiting.delete(number);
      this.#sent.set(number, { ...request, stream });
      send(stream, number, request.operation);
    }
  }

  #avoid(stream: ReplicaStream | undefined): void {
    if (stream !== undefined) this.#choice = this.#options.streams().indexOf(stream) + 1;
  }
}
