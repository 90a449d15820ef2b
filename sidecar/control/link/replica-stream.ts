// One stream to one control plane replica, from the connection attempt until it closes.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import {
  Client,
  type ClientDuplexStream,
  connectivityState,
  status as Status,
  type StatusObject,
} from '@grpc/grpc-js';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { withSocketCleanup } from '../../../lib/runtime/grpc-cleanup.ts';
import { toConnectionError } from '../../../lib/runtime/grpc-connection-error.ts';
import { Problem, toProblem } from '../../../lib/runtime/problem.ts';
import { CHANNEL_OPTIONS } from '../../../lib/wire/channel.ts';
import { type Received, toDefinition } from '../../../lib/wire/service-definition.ts';
import {
  ConnectRequestSchema,
  type ConnectResponse,
  ControlService,
  type HelloSchema,
  type Welcome,
} from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import type { StreamAccess } from './control-access.ts';

/** The sidecar's first message, in which it identifies itself. */
export type Hello = MessageInitShape<typeof HelloSchema>;

/** Any message that a replica sends after its welcome. */
export type ControlMessage = Exclude<ConnectResponse['message'], { case: 'welcome' } | { case: undefined }>;

type ReplicaStreamOptions = {
  /** HOST:PORT. */
  readonly target: string;
  readonly access: StreamAccess;
  readonly hello: Hello;
  readonly clock: Clock;
};

/** Receives the events of a stream, until `close`. */
export type ReplicaStreamListener = {
  /** Called once, before any message. */
  welcomed(welcome: Welcome): void;
  /**
   * Called for each message after the welcome.
   * @throws Problem to close the stream.
   */
  received(message: ControlMessage): void;
  /** Called when the stream is writable again: see `isFull`. */
  drained(): void;
  /** Called exactly once, as the final event. */
  ended(problem: Problem): void;
};

/** The timeout for connecting and receiving the welcome message. */
const WELCOME_TIMEOUT_MS = 5_000;

/**
 * A replica that has accepted the connection gets this much longer. It may be short of CPU, and another attempt would
 * only cost it another handshake.
 */
const BUSY_REPLICA_MS = 15_000;

/** How long `close` waits for the stream to end, by default. */
export const CLOSE_TIMEOUT_MS = 1_000;

const CONNECT = toDefinition(ControlService.method.connect);

/** A gRPC stream to one replica. The constructor connects and sends the hello message. */
export class ReplicaStream {
  /** These fields come from the replica's welcome message. */
  sidecarSettings = '';
  resumeAt: Pick<Welcome, 'healthPort' | 'isOnCluster'> | undefined;
  reportEveryMs = 0;
  readonly #clock: Clock;
  readonly #listener: ReplicaStreamListener;
  readonly #call: ClientDuplexStream<Received<typeof ConnectRequestSchema>, ConnectResponse>;
  /** Resolves to whether the replica ended the stream normally, which it does after it has read everything. */
  readonly #ended: Promise<boolean>;
  /** Cancels the call if the replica takes too long. */
  #timeout: Timer | undefined;
  #isWelcome = false;
  #isClosed = false;
  /** Why the sidecar cancelled the call. */
  #problem: Problem | undefined;

  constructor({ target, access, hello, clock }: ReplicaStreamOptions, listener: ReplicaStreamListener) {
    this.#clock = clock;
    const credentials = withSocketCleanup(access.credentials);
    const client = new Client(target, credentials, { ...CHANNEL_OPTIONS, ...access.options });
    const { path, requestSerialize, responseDeserialize } = CONNECT;
    const call = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, access.metadata);
    this.#listener = listener;
    this.#call = call;
    call.on('data', (response: ConnectResponse) => this.#receive(response));
    call.on('drain', () => listener.drained());
    // The `status` event carries the same error.
    call.on('error', () => undefined);
    this.#ended = new Promise((resolve) => {
      call.on('status', (status: StatusObject) => {
        client.close();
        this.#end(status);
        resolve(status.code === Status.OK);
      });
    });
    this.#timeout = clock.after(WELCOME_TIMEOUT_MS, () => {
      const isAccepted = client.getChannel().getConnectivityState(false) === connectivityState.READY;
      this.#cancelAfter(
        isAccepted ? BUSY_REPLICA_MS : 0,
        new Problem('TIMEOUT', 'the replica is not responding'),
      );
    });
    this.send({ message: { case: 'hello', value: hello } });
  }

  /** True while the replica is not reading. Anything sent now would only be buffered in memory. */
  get isFull(): boolean {
    return this.#call.writableNeedDrain;
  }

  /** Sends a message. Does nothing once the stream has ended. */
  send(request: MessageInitShape<typeof ConnectRequestSchema>): void {
    if (this.#call.writable) this.#call.write({ message: create(ConnectRequestSchema, request) });
  }

  /**
   * Closes the stream. Resolves to true once the replica has read what was sent, or to false after an error or the
   * timeout. A second call replaces the timeout. Never rejects.
   */
  close(timeoutMs = CLOSE_TIMEOUT_MS): Promise<boolean> {
    this.#isClosed = true;
    this.#call.end();
    this.#cancelAfter(timeoutMs);
    return this.#ended.finally(() => this.#timeout?.cancel());
  }

  /** Ends the stream because a message could not be handled. */
  fail(error: unknown): void {
    this.#cancel(toProblem(error));
  }

  #cancelAfter(timeoutMs: number, problem?: Problem): void {
    this.#timeout?.cancel();
    this.#timeout = this.#clock.after(timeoutMs, () => this.#cancel(problem));
  }

  #cancel(problem: Problem | undefined): void {
    this.#problem = problem;
    this.#call.cancel();
  }

  #receive({ message }: ConnectResponse): void {
    // gRPC still delivers messages that arrived before the end.
    if (this.#isClosed || this.#problem !== undefined) return;
    try {
      if (message.case === 'welcome' && !this.#isWelcome) {
        this.#isWelcome = true;
        this.sidecarSettings = message.value.sidecarSettings;
        this.resumeAt = message.value;
        this.reportEveryMs = message.value.reportEveryMs;
        this.#timeout?.cancel();
        this.#listener.welcomed(message.value);
      } else if (this.#isWelcome && message.case !== 'welcome') {
        // A replica of a later version may send unknown kinds of message.
        if (message.case !== undefined) this.#listener.received(message);
      } else
        throw new Problem(
          'INVALID',
          'protocol error: the replica must start the stream with exactly one welcome message',
        );
    } catch (error) {
      this.fail(error);
    }
  }

  #end(status: StatusObject): void {
    this.#timeout?.cancel();
    if (!this.#isClosed) this.#listener.ended(this.#problem ?? toProblemOf(status));
    this.#isClosed = true;
  }
}

/** The error message that Node reports if a server responds in a protocol other than HTTP/2. */
const NOT_HTTP2 = 'Protocol error';

const WRONG_PORT =
  "the server at this address does not speak gRPC: set --control to a replica's --listen address (port 15590 by default), not its --health address";

/**
 * Converts a gRPC status to a Problem. Its details come from the gRPC library or the replica, and contain no data from
 * agents' calls.
 */
function toProblemOf({ code, details }: StatusObject): Problem {
  const reason = toConnectionError(details);
  if (reason === NOT_HTTP2) return new Problem('UNAVAILABLE', WRONG_PORT);
  const message = reason === details ? `the stream ended with gRPC status ${code}: ${details}` : reason;
  return new Problem('UNAVAILABLE', message);
}
