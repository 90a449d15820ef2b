// Makes a closed grpc-js channel release its sockets. By itself, grpc-js 1.14 keeps them in three cases:
//
// - After a failed connection attempt it schedules another, and `close` does not cancel that. If the server is back by
//   then, the connection succeeds, belongs to no channel, and is never closed.
// - `close` does not abort a handshake, and a handshake has no timeout.
// - After a graceful shutdown it waits for the server to close its side, which a frozen or vanished server never does.
//
// Credentials are the only extension point that sees the sockets of a channel, and learns when it is closed.

import type { Socket } from 'node:net';
import { ChannelCredentials, type experimental } from '@grpc/grpc-js';

type Connector = experimental.SecureConnector;

/**
 * Wraps the credentials of a channel, so that it leaves no connection behind when it is closed. Calls that were already
 * sent still finish. Every gRPC client must use this, together with `grpc.use_local_subchannel_pool`.
 */
export function withSocketCleanup(credentials: ChannelCredentials): ChannelCredentials {
  return new CleanupCredentials(credentials);
}

class CleanupCredentials extends ChannelCredentials {
  readonly #inner: ChannelCredentials;

  constructor(inner: ChannelCredentials) {
    super();
    this.#inner = inner;
  }

  _isSecure(): boolean {
    return this.#inner._isSecure();
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(...args: Parameters<ChannelCredentials['_createSecureConnector']>): Connector {
    return new CleanupConnector(this.#inner._createSecureConnector(...args));
  }
}

/** Serves one address of a channel, which has one connection attempt at a time. */
class CleanupConnector implements Connector {
  readonly #inner: Connector;
  /** The socket of the newest attempt: the TCP socket, or the TLS socket once its handshake is complete. */
  #socket: Socket | undefined;
  #isSecuring = false;
  #isClosed = false;

  constructor(inner: Connector) {
    this.#inner = inner;
  }

  /** Precedes each connection attempt. */
  async waitForReady(): Promise<void> {
    this.#checkOpen();
    await this.#inner.waitForReady();
  }

  /** If this rejects, grpc-js destroys the socket. */
  async connect(tcp: Socket): Promise<experimental.SecureConnectResult> {
    this.#checkOpen();
    this.#socket = tcp;
    this.#isSecuring = true;
    const result = await this.#inner.connect(tcp);
    const { socket } = result;
    this.#socket = socket;
    this.#isSecuring = false;
    // HTTP/2 ends its side only after the last call, so nothing is left to read.
    socket.once('finish', () => socket.destroy());
    return result;
  }

  getCallCredentials(): ReturnType<Connector['getCallCredentials']> {
    return this.#inner.getCallCredentials();
  }

  destroy(): void {
    this.#isClosed = true;
    // No call is sent before the server's first HTTP/2 frame. From then on, grpc-js shuts the connection down itself.
    if (this.#isSecuring || this.#socket?.bytesRead === 0) this.#socket?.destroy();
    this.#inner.destroy();
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new Error('the channel is closed');
  }
}
