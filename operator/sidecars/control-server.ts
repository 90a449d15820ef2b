// The gRPC server of a replica for sidecars, or for clusters. grpc-js speaks the protocol, but this file owns the
// sockets, so that certificates can be replaced without a restart.

import type { Server as NetServer, Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { type ConnectionInjector, Server, ServerCredentials } from '@grpc/grpc-js';
import { createClock } from '../../lib/runtime/clock.ts';
import { listen } from '../../lib/runtime/listen.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import type { HostPort } from '../../lib/runtime/setting-parsers.ts';
import { MAX_DRAW_BYTES } from '../../lib/wire/draw-message.ts';
import { MAX_REQUEST_BYTES } from '../../lib/wire/report-message.ts';
import { addService } from '../../lib/wire/service-definition.ts';
import { ControlService } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { type DrawServer, serveDraw } from '../clusters/draw-server.ts';
import type { SidecarAccess } from './sidecar-access.ts';
import type { SidecarServer } from './sidecar-server.ts';
import type { ConnectCall } from './sidecar-stream.ts';
import { SilenceWatch } from './silence-watch.ts';

/** The maximum number of connections. Each sidecar takes a file descriptor and tens of kilobytes. */
const MAX_CONNECTIONS = 20_000;

/**
 * The maximum number of streams per connection. A sidecar has one, but a test process that simulates many sidecars has
 * more.
 */
const MAX_STREAMS = 100;

/**
 * A hub pings its clusters, which send nothing between their requests. Sidecars send pings themselves, so a replica
 * only watches for their silence.
 */
const HUB_KEEPALIVE = { 'grpc.keepalive_time_ms': 10_000, 'grpc.keepalive_timeout_ms': 5_000 };

/** Connections without a stream are closed after this time. */
const MAX_IDLE_MS = 30_000;

/** The time allowed for sending the last messages during shutdown. */
const LAST_MESSAGES_MS = 500;

/** Accepts sidecar connections and passes their streams on for handling. */
export class ControlServer {
  readonly #server: Server;
  readonly #injector: ConnectionInjector;
  readonly #sockets = new Set<Socket>();
  /** Undefined at a hub. */
  readonly #silence: SilenceWatch | undefined;
  readonly #sidecarServer: SidecarServer;
  readonly #access: SidecarAccess;
  readonly #listener: NetServer;
  readonly #isHub: boolean;

  /** With `draws` it serves clusters instead of sidecars. */
  constructor(sidecarServer: SidecarServer, access: SidecarAccess, draws: DrawServer | undefined) {
    this.#isHub = draws !== undefined;
    this.#silence = this.#isHub ? undefined : new SilenceWatch(this.#sockets, createClock());
    this.#server = new Server({
      'grpc.max_concurrent_streams': MAX_STREAMS,
      'grpc.max_receive_message_length': this.#isHub ? MAX_DRAW_BYTES : MAX_REQUEST_BYTES,
      ...(this.#isHub && HUB_KEEPALIVE),
      'grpc.max_connection_idle_ms': MAX_IDLE_MS,
      'grpc.enable_channelz': 0,
    });
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    this.#sidecarServer = sidecarServer;
    this.#access = access;
    this.#listener = access.createServer((socket) => this.#accept(socket));
    this.#listener.maxConnections = MAX_CONNECTIONS;
    addService(this.#server, ControlService, {
      connect: (call) => void this.#connect(call),
      draw: (call, respond) => void serveDraw(draws, call, respond),
    });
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
    this.#silence?.close();
    await this.#sidecarServer.close();
    this.#injector.drain(LAST_MESSAGES_MS);
    await Promise.race([closed, pause(LAST_MESSAGES_MS, undefined, { ref: false })]);
    for (const socket of this.#sockets) socket.destroy();
    await closed;
    this.#server.forceShutdown();
  }

  async #connect(call: ConnectCall): Promise<void> {
    try {
      if (this.#isHub)
        throw new Problem(
          'FORBIDDEN',
          "this control plane is a hub: set --control to a cluster's control plane",
        );
      this.#sidecarServer.connect(call, await this.#access.identify(call.metadata));
    } catch (error) {
      const { meaning, message } = toProblem(error);
      call.emit('error', { code: meaning.grpcCode, details: message });
    }
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    this.#injector.injectConnection(socket);
  }
}
