// The connection pool for one origin. Each connection carries one request at a time, so there is one connection per
// open call.

import { ConnectionSet, uptimeMs } from './connection-set.ts';
import { Connector, type ConnectorOptions } from './connector.ts';
import type { Dispatcher, OutgoingRequest, ResponseHandler, Transfer } from './dispatcher.ts';
import { type Fields, fieldValue } from './fields.ts';
import { PooledConnection } from './pooled-connection.ts';
import { type ConnectionSource, PooledTransfer } from './pooled-transfer.ts';
import { TransferError } from './transfer-error.ts';
import { flushAndDestroy } from './write-batch.ts';

/** The idle timeout if the server announces none. Many servers close after 5 s. */
const IDLE_MS = 4_000;
/** Subtracted from the server's idle timeout, so that the pool closes first. */
const IDLE_MARGIN_MS = 2_000;
/** After this time, an upstream is assumed to have noticed a closed connection. */
const CLOSING_MS = 1_000;

export type PoolOptions = ConnectorOptions & {
  /** The timeout for DNS, connecting and the TLS handshake together. */
  readonly connectMs: number;
  /**
   * The maximum connection age. An older connection gets no more requests, so that a busy pool picks up DNS changes.
   */
  readonly maxAgeMs: number;
  readonly maxHeadBytes: number;
};

export class ConnectionPool implements Dispatcher, ConnectionSource {
  readonly host: string;
  readonly maxHeadBytes: number;
  readonly #options: PoolOptions;
  readonly #connector: Connector;
  readonly #connections = new ConnectionSet<PooledConnection>();
  /** Idle connections, reused in LIFO order so that the extra connections from a burst expire. */
  readonly #idle: PooledConnection[] = [];
  /**
   * Connections returned in this turn of the event loop. They are not reused yet, because a close that directly follows
   * a response is not seen until the next turn.
   */
  readonly #returned: PooledConnection[] = [];
  /**
   * One deadline for each aborted connection that has not been replaced yet, in ascending order. The upstream should
   * have seen the close by that time.
   */
  readonly #closingUntilMs: number[] = [];
  #isDestroyed = false;

  constructor(url: URL, options: PoolOptions) {
    this.host = url.host;
    this.maxHeadBytes = options.maxHeadBytes;
    this.#options = options;
    this.#connector = new Connector(url, options);
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const transfer = new PooledTransfer(this, request, handler);
    transfer.start();
    return transfer;
  }

  destroy(): Promise<void> {
    this.#isDestroyed = true;
    // Node formats the stack of each error, which loads the source map. An idle connection needs no error.
    for (const { socket, user } of this.#connections.all())
      socket.destroy(user && new TransferError('CONNECTION_CLOSED'));
    return Promise.resolve();
  }

  takeIdle(): PooledConnection | undefined {
    // This call may have taken the slot of an aborted call. On an idle connection it would reach the upstream at the
    // same time as the close, and the upstream would count both calls as open. Opening a new connection lets the close
    // arrive one round trip earlier.
    const closingUntilMs = this.#closingUntilMs.pop();
    if (closingUntilMs !== undefined && closingUntilMs > uptimeMs()) return undefined;
    for (let connection = this.#idle.pop(); connection !== undefined; connection = this.#idle.pop()) {
      // A closed connection stays in the list until its `close` event.
      if (connection.socket.writable && connection.deadlineMs > uptimeMs()) return connection;
      connection.socket.destroy();
    }
    return undefined;
  }

  open(): PooledConnection {
    if (this.#isDestroyed) throw new TransferError('CONNECTION_CLOSED');
    const connection = new PooledConnection(this.#connector, this.#options.connectMs);
    this.#connections.add(connection);
    connection.socket.once('close', () => {
      const at = this.#idle.indexOf(connection);
      if (at >= 0) this.#idle.splice(at, 1);
      connection.user?.onError(new TransferError('CONNECTION_CLOSED'));
    });
    return connection;
  }

  abort({ socket }: PooledConnection): void {
    flushAndDestroy(socket);
    this.#closingUntilMs.push(uptimeMs() + CLOSING_MS);
  }

  release(connection: PooledConnection, fields: Fields): void {
    const seconds = fieldValue(fields, 'keep-alive')?.match(/timeout=(\d+)/i)?.[1];
    const idleMs = seconds === undefined ? IDLE_MS : 1_000 * Number(seconds) - IDLE_MARGIN_MS;
    connection.deadlineMs = Math.min(uptimeMs() + idleMs, connection.openedMs + this.#options.maxAgeMs);
    if (this.#returned.push(connection) === 1) setImmediate(() => this.#offerReturned());
  }

  #offerReturned(): void {
    for (const connection of this.#returned.splice(0)) {
      const { socket } = connection;
      // Check only now whether the whole request was sent, because TLS reports a completed write one event loop turn
      // late.
      if (socket.writable && socket.writableLength === 0 && connection.deadlineMs > uptimeMs())
        this.#idle.push(connection);
      else socket.destroy();
    }
  }
}
