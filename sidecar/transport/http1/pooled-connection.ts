// One connection to an upstream. Socket events are forwarded to the transfer that is using the connection. Any event on
// an idle connection closes it.

import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { NO_DEADLINE, type TimedConnection, uptimeMs } from './connection-set.ts';
import type { Connector } from './connector.ts';
import { switchSocket } from './switched-socket.ts';

const RESETS: ReadonlySet<unknown> = new Set(['ECONNRESET', 'EPIPE']);

type Written = (error?: Error | null) => void;

/** The transfer that uses a connection. */
export interface ConnectionUser {
  /** Called when the connection is ready for a request. */
  onReady(): void;
  onBytes(bytes: Buffer): void;
  onDrain(): void;
  /** Called when the upstream has closed its side gracefully. */
  onEnd(): void;
  onError(error: unknown): void;
  onDeadline(): void;
}

export class PooledConnection implements TimedConnection {
  /**
   * While a relay opens the tunnel, this is an unconnected stand-in. Destroying that abandons the tunnel. It closes with
   * the socket that replaces it, so its `close` event marks the end of the connection.
   */
  socket: Socket;
  /** When the connection was opened, on the `uptimeMs()` clock. */
  readonly openedMs = uptimeMs();
  deadlineMs: number;
  /** The transfer using the connection; undefined while idle. */
  user: ConnectionUser | undefined;
  #writeError: Error | undefined;

  /** Begins to connect. */
  constructor(connector: Connector, connectMs: number) {
    this.deadlineMs = this.openedMs + connectMs;
    const open = (tunnel?: Socket): Socket =>
      connector.open(
        () => this.user?.onReady(),
        (bytes) => this.#userOrClose()?.onBytes(bytes),
        tunnel,
      );
    const { openTunnel } = connector;
    this.socket = this.#watch(openTunnel === undefined ? open() : new Socket());
    if (openTunnel === undefined) return;
    const standIn = this.socket;
    const abandoned = new AbortController();
    standIn.once('close', () => abandoned.abort());
    openTunnel(abandoned.signal)
      .then((tunnel) => {
        if (standIn.destroyed) tunnel.destroy();
        else this.socket = this.#watch(open(tunnel)).once('close', () => standIn.destroy());
      })
      .catch((error: Error) => standIn.destroy(error));
  }

  #watch(socket: Socket): Socket {
    socket.on('end', () => this.#onEnd());
    socket.on('error', (error) => this.user?.onError(error));
    socket.on('drain', () => this.user?.onDrain());
    this.#readPastResets(socket);
    return socket;
  }

  onDeadline(): void {
    this.#userOrClose()?.onDeadline();
  }

  /** Hands the connection over to another protocol. `rest` contains the bytes received after the response head. */
  switchProtocols(rest: Buffer): Duplex {
    const { stream, receive: onBytes } = switchSocket(this.socket, rest);
    const ignore = (): void => undefined;
    this.deadlineMs = NO_DEADLINE;
    this.user = {
      onBytes,
      onReady: ignore,
      onDrain: ignore,
      onEnd: ignore,
      onError: ignore,
      onDeadline: ignore,
    };
    return stream;
  }

  /**
   * An upstream may respond (401, 413) and close while the body is still being written. Node destroys a socket whose
   * write fails, and the response would be lost. So the write error is deferred until everything is read.
   */
  #readPastResets(socket: Socket): void {
    const { _write: write, _writev: writev } = socket;
    const deferring =
      (done: Written): Written =>
      (error) => {
        const isReset = error instanceof Error && 'code' in error && RESETS.has(error.code);
        if (isReset) this.#writeError ??= error;
        done(isReset ? undefined : error);
      };
    socket._write = (data, encoding, done) => write.call(socket, data, encoding, deferring(done));
    socket._writev = (pieces, done) => writev?.call(socket, pieces, deferring(done));
  }

  #onEnd(): void {
    const user = this.#userOrClose();
    if (this.#writeError === undefined) user?.onEnd();
    else user?.onError(this.#writeError);
  }

  #userOrClose(): ConnectionUser | undefined {
    if (this.user === undefined) this.socket.destroy();
    return this.user;
  }
}
