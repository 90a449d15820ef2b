// The connections to one origin: as many as there are open calls, each with one request at a time.

import { ConnectionSet, uptimeMs } from './connection-set.ts';
import { Connector } from './connector.ts';
import type { Dispatcher, OutgoingRequest, ResponseHandler, Transfer } from './dispatcher.ts';
import { type Fields, fieldValue } from './fields.ts';
import { PooledConnection } from './pooled-connection.ts';
import { type ConnectionSource, PooledTransfer } from './pooled-transfer.ts';
import { TransferError } from './transfer-error.ts';
import { breakOff } from './write-batch.ts';

/** Where a server does not say how long it keeps an idle connection. Many close after 5 s. */
const IDLE_MS = 4_000;
/** Taken from the time that a server names, so that we close first. */
const IDLE_MARGIN_MS = 2_000;
/** After so long an upstream has noticed that we closed a connection. */
const CLOSING_MS = 1_000;

export type PoolOptions = {
  /** For the name, the connection and the handshake together. */
  readonly connectMs: number;
  /** An older connection gets no further request, so that a busy pool follows a change in DNS. */
  readonly maxAgeMs: number;
  readonly maxHeadBytes: number;
  /** All certificates to trust, in PEM; undefined = Node's. */
  readonly ca: string[] | undefined;
};

export class ConnectionPool implements Dispatcher, ConnectionSource {
  readonly host: string;
  readonly maxHeadBytes: number;
  readonly #options: PoolOptions;
  readonly #connector: Connector;
  readonly #connections = new ConnectionSet<PooledConnection>();
  /** The last used is taken first, so that those of a burst expire. */
  readonly #idle: PooledConnection[] = [];
  /** Came back in this turn of the event loop. A close right behind a response is read only in the next. */
  readonly #returned: PooledConnection[] = [];
  /** For each aborted connection that was not replaced, until when its close may be unseen; the latest last. */
  readonly #closingUntilMs: number[] = [];
  #isDestroyed = false;

  constructor(url: URL, options: PoolOptions) {
    this.host = url.host;
    this.maxHeadBytes = options.maxHeadBytes;
    this.#options = options;
    this.#connector = new Connector(url, options.ca);
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const transfer = new PooledTransfer(this, request, handler);
    transfer.start();
    return transfer;
  }

  destroy(): Promise<void> {
    this.#isDestroyed = true;
    for (const { socket } of this.#connections.all()) socket.destroy(new TransferError('CONNECTION_CLOSED'));
    return Promise.resolve();
  }

  takeIdle(): PooledConnection | undefined {
    // A call that gets the slot of an aborted one would arrive together with the close, and the upstream would count both as open. A
    // handshake gives the close a lead of one round trip.
    const closingUntilMs = this.#closingUntilMs.pop();
    if (closingUntilMs !== undefined && closingUntilMs > uptimeMs()) return undefined;
    for (let connection = this.#idle.pop(); connection !== undefined; connection = this.#idle.pop()) {
      // One that was closed is still here until its `close` comes.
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
    breakOff(socket);
    this.#closingUntilMs.push(uptimeMs() + CLOSING_MS);
  }

  keep(connection: PooledConnection, fields: Fields): void {
    const seconds = fieldValue(fields, 'keep-alive')?.match(/timeout=(\d+)/i)?.[1];
    const idleMs = seconds === undefined ? IDLE_MS : 1_000 * Number(seconds) - IDLE_MARGIN_MS;
    connection.deadlineMs = Math.min(uptimeMs() + idleMs, connection.openedMs + this.#options.maxAgeMs);
    if (this.#returned.push(connection) === 1) setImmediate(() => this.#offerReturned());
  }

  #offerReturned(): void {
    for (const connection of this.#returned.splice(0)) {
      const { socket } = connection;
      // Whether all of the request has left is known only now: TLS reports a write a turn late.
      if (socket.writable && socket.writableLength === 0) this.#idle.push(connection);
      else socket.destroy();
    }
  }
}
