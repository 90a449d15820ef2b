// The gRPC server on a replica's control port. grpc-js speaks the protocol, but this file owns the sockets, so that
// certificates can be replaced without a restart.

import type { Server as NetServer, Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { type ConnectionInjector, Server, ServerCredentials, type ServerOptions } from '@grpc/grpc-js';
import { createClock } from '../../lib/runtime/clock.ts';
import { listen } from '../../lib/runtime/listen.ts';
import type { HostPort } from '../../lib/runtime/setting-parsers.ts';
import { addService, type Handlers } from '../../lib/wire/service-definition.ts';
import { ControlService } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { SidecarAccess } from './sidecar-access.ts';
import { SilenceWatch } from './silence-watch.ts';

/** The maximum number of connections. Each sidecar takes a file descriptor and tens of kilobytes. */
const MAX_CONNECTIONS = 20_000;

/**
 * The maximum number of streams per connection. A sidecar has one, but a test process that simulates many sidecars has
 * more.
 */
const MAX_STREAMS = 100;

/** Connections without a stream are closed after this time. */
const MAX_IDLE_MS = 30_000;

/** The time allowed for sending the last messages during shutdown. */
const LAST_MESSAGES_MS = 500;

/** What the control port serves: sidecars, or the clusters of a hub. */
export type ControlEndpoint = {
  readonly options: ServerOptions;
  readonly handlers: Handlers<typeof ControlService>;
  /** Ends every stream with a status. */
  close(): Promise<void>;
};

/** Accepts connections and passes their calls to an endpoint. */
export class ControlServer {
  readonly #server: Server;
  readonly #injector: ConnectionInjector;
  readonly #sockets = new Set<Socket>();
  readonly #endpoint: ControlEndpoint;
  readonly #listener: NetServer;

  /** `openEndpoint` may call `watchSilence` to have silent connections closed. */
  constructor(access: SidecarAccess, openEndpoint: (watchSilence: () => SilenceWatch) => ControlEndpoint) {
    this.#endpoint = openEndpoint(() => new SilenceWatch(this.#sockets, createClock()));
    this.#server = new Server({
      'grpc.max_concurrent_streams': MAX_STREAMS,
      'grpc.max_connection_idle_ms': MAX_IDLE_MS,
      'grpc.enable_channelz': 0,
      ...this.#endpoint.options,
    });
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    this.#listener = access.createServer((socket) => this.#accept(socket));
    this.#listener.maxConnections = MAX_CONNECTIONS;
    addService(this.#server, ControlService, this.#endpoint.handlers);
  }

  /**
   * Starts listening, and resolves to the port in use.
   *
   * @throws If it cannot listen.
   */
  listen({ host, port }: HostPort): Promise<number> {
    return listen(this.#listener, host, port);
  }

  /** Ends every stream with a status, then closes every connection. */
  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#listener.close(resolve));
    await this.#endpoint.close();
    this.#injector.drain(LAST_MESSAGES_MS);
    await Promise.race([closed, pause(LAST_MESSAGES_MS, undefined, { ref: false })]);
    for (const socket of this.#sockets) socket.destroy();
    await closed;
    this.#server.forceShutdown();
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    this.#injector.injectConnection(socket);
  }
}
