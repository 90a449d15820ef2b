// The sidecar's gRPC port, which serves the Limits, Envoy rate limit and health services on loopback and on a Unix
// socket.
//
// grpc-js handles the protocol. The sidecar manages the sockets itself (connections.ts), because a reservation ends
// when its connection closes.

import { createServer, type Server as NetServer, type Socket } from 'node:net';
import { create } from '@bufbuild/protobuf';
import { Server, ServerCredentials, status } from '@grpc/grpc-js';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { LocalPeer } from '../../../lib/runtime/sockets/local-peer.ts';
import { sleep, within } from '../../../lib/runtime/wait.ts';
import { addService, type Handlers } from '../../../lib/wire/service-definition.ts';
import { RateLimitService } from '../../../proto/gen/envoy/service/ratelimit/v3/rls_pb.ts';
import { LimitsService } from '../../../proto/gen/flyball/v1/limits_service_pb.ts';
import {
  Health,
  type HealthCheckResponse,
  HealthCheckResponseSchema,
  HealthListResponseSchema,
  HealthCheckResponse_ServingStatus as Serving,
} from '../../../proto/gen/grpc/health/v1/health_pb.ts';
import { Admissions } from '../../call/admission.ts';
import { guardAccounts } from './account-guard.ts';
import { Connections } from './connections.ts';
import { createRateLimitService } from './envoy/rate-limit-service.ts';
import type { GrpcContext } from './grpc-context.ts';
import { toGrpcError } from './grpc-denial.ts';
import { createLimitsService } from './limits-service.ts';
import { ReservationRegistry } from './reservation-registry.ts';
import { listenOnUnixSocket } from './unix-socket.ts';
import { Watchers } from './watchers.ts';

/** Concurrent streams per connection: the recommended minimum (RFC 9113, 6.5.2). */
const MAX_STREAMS = 100;
/**
 * The size limit of a message: 5 KiB for names, and the rest for arguments. Partial messages are buffered, so all
 * connections together can use up to 400 MiB.
 */
export const MAX_MESSAGE_BYTES = 16 * 1_024;
const MAX_CONNECTIONS = 256;

/**
 * An idle client is pinged after KEEPALIVE_MS, and disconnected if it does not reply within KEEPALIVE_TIMEOUT_MS. As a
 * result, a connection-bound reservation frees its concurrency slot within 10 s after its client stops.
 */
const KEEPALIVE_MS = 5_000;
const KEEPALIVE_TIMEOUT_MS = 5_000;

/** The time allowed for sending the final responses at shutdown. */
const LAST_RESPONSES_MS = 500;

/** The addresses to listen on. Undefined addresses are skipped. */
export type GrpcAddresses = {
  /** The port on 127.0.0.1; 0 picks a free one. */
  readonly port: number | undefined;
  readonly socket: string | undefined;
};

/** Serves the API of one sidecar. */
export class GrpcServer {
  readonly #server = new Server({
    'grpc.max_concurrent_streams': MAX_STREAMS,
    'grpc.max_receive_message_length': MAX_MESSAGE_BYTES,
    'grpc.keepalive_time_ms': KEEPALIVE_MS,
    'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
    'grpc.enable_channelz': 0,
  });
  readonly #injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
  readonly #listeners: NetServer[] = [];
  readonly #reservations: ReservationRegistry;
  readonly #connections: Connections;
  readonly #admissions: Admissions;
  readonly #watchers: Watchers;
  readonly #clock: Clock;
  #onIdle: () => void = () => undefined;

  constructor(context: GrpcContext) {
    this.#clock = context.clock;
    this.#watchers = new Watchers(context.clock, context.recordCapacityDenial);
    this.#reservations = new ReservationRegistry(() => this.#onIdle(), context.clock);
    this.#connections = new Connections((connection) => {
      this.#reservations.connectionClosed(connection);
      this.#onIdle();
    });
    this.#admissions = new Admissions(context.governor, context.steps);
    const forCalls = {
      ...context,
      reservations: this.#reservations,
      connections: this.#connections,
      admissions: this.#admissions,
      watchers: this.#watchers,
    };
    const { callers, agents } = context.access;
    const limits = guardAccounts(createLimitsService(forCalls), this.#connections, (method) =>
      method === 'check' || method === 'watch' ? agents : callers,
    );
    const ofEnvoy = guardAccounts(createRateLimitService(forCalls), this.#connections, () => callers);
    addService(this.#server, LimitsService, limits);
    addService(this.#server, RateLimitService, ofEnvoy);
    const isServing = (): boolean =>
      context.governor.active.policies.revision > 0 && !this.#admissions.isDraining;
    addService(
      this.#server,
      Health,
      createHealthService([LimitsService.typeName, RateLimitService.typeName], isServing, this.#watchers),
    );
  }

  /** The number of open reservations and held calls. */
  get openCalls(): number {
    return this.#reservations.claims;
  }

  /**
   * Starts listening and resolves to the bound port.
   * @throws Problem (as a rejection) if the socket path is unusable, or a system error if listening fails.
   */
  async listen({ port, socket }: GrpcAddresses): Promise<number | undefined> {
    if (socket !== undefined) await listenOnUnixSocket(this.#createListener(), socket);
    return port === undefined ? undefined : listen(this.#createListener(LocalPeer.of), '127.0.0.1', port);
  }

  /**
   * Shuts down gracefully. Denies new and held calls, and waits up to `graceMs` for connected clients to settle their
   * reservations. Any that remain are charged their reserved amounts. Resolves when every connection is closed.
   */
  async close(graceMs: number): Promise<void> {
    const closed = this.#listeners.map((listener) => new Promise((resolve) => listener.close(resolve)));
    this.#admissions.drain();
    this.#watchers.sendChanges();
    if (this.#reservations.claims > 0 && this.#connections.size > 0) await this.#idle(graceMs);
    this.#watchers.close();
    this.#reservations.stop();
    this.#injector.drain(LAST_RESPONSES_MS);
    await Promise.race([Promise.all(closed), sleep(this.#clock, LAST_RESPONSES_MS, { ref: false })]);
    this.#connections.destroy();
    await Promise.all(closed);
    this.#server.forceShutdown();
  }

  #createListener(peerOf?: (socket: Socket) => LocalPeer): NetServer {
    const listener = createServer({ noDelay: true }, (socket) => this.#accept(socket, peerOf?.(socket)));
    listener.maxConnections = MAX_CONNECTIONS;
    this.#listeners.push(listener);
    return listener;
  }

  #accept(socket: Socket, peer: LocalPeer | undefined): void {
    this.#connections.add(socket, peer);
    this.#injector.injectConnection(socket);
  }

  /** Resolves when no call is open, no client is connected, or `graceMs` has passed. */
  #idle(graceMs: number): Promise<void> {
    const idle = Promise.withResolvers<void>();
    this.#onIdle = () => {
      if (this.#reservations.claims === 0 || this.#connections.size === 0) idle.resolve();
    };
    return within(this.#clock, graceMs, idle.promise);
  }
}

/**
 * Creates the health check handlers for these services, and for the empty name, which means all services. `isServing`
 * is called for every response.
 */
function createHealthService(
  services: readonly string[],
  isServing: () => boolean,
  watchers: Watchers,
): Handlers<typeof Health> {
  const known: ReadonlySet<string> = new Set(['', ...services]);
  const stateOf = (service: string): HealthCheckResponse => {
    const serving = isServing() ? Serving.SERVING : Serving.NOT_SERVING;
    return create(HealthCheckResponseSchema, {
      status: known.has(service) ? serving : Serving.SERVICE_UNKNOWN,
    });
  };
  return {
    check: ({ request }, reply) => {
      const service = request.message?.service ?? '';
      if (known.has(service)) reply(null, stateOf(service));
      else reply(toGrpcError(status.NOT_FOUND, 'Unknown service.', 'SERVICE_UNKNOWN'));
    },
    list: (_rpc, reply) => {
      const statuses = Object.fromEntries([...known].map((name) => [name, stateOf(name)]));
      reply(null, create(HealthListResponseSchema, { statuses }));
    },
    watch: (stream) => {
      const service = stream.request.message?.service ?? '';
      watchers.add(HealthCheckResponseSchema, stream, () => stateOf(service));
    },
  };
}
