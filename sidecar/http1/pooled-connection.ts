// One connection to an upstream. What happens on it goes to the transfer that uses it; whatever happens on an idle one closes it.

import type { Socket } from 'node:net';
import { type TimedConnection, uptimeMs } from './connection-set.ts';
import type { Connector } from './connector.ts';

/** Who uses a connection. */
export interface ConnectionUser {
  /** A request may be written. */
  onReady(): void;
  onBytes(bytes: Buffer): void;
  onDrain(): void;
  /** The upstream has closed its side gracefully. */
  onEnd(): void;
  onError(error: unknown): void;
  onDeadline(): void;
}

export class PooledConnection implements TimedConnection {
  readonly socket: Socket;
  /** By `uptimeMs()`. */
  readonly openedMs = uptimeMs();
  deadlineMs: number;
  /** Undefined while it is idle. */
  user: ConnectionUser | undefined;

  /** Begins to connect. */
  constructor(connector: Connector, connectMs: number) {
    const socket = connector.open(() => this.user?.onReady());
    socket.on('data', (bytes: Buffer) => this.#userOrClose()?.onBytes(bytes));
    socket.on('end', () => this.#userOrClose()?.onEnd());
    socket.on('error', (error) => this.#onError(error));
    socket.on('drain', () => this.user?.onDrain());
    this.socket = socket;
    this.deadlineMs = this.openedMs + connectMs;
  }

  onDeadline(): void {
    this.#userOrClose()?.onDeadline();
  }

  /** A paused socket has read ahead, maybe to the end of the response, and emits none of it after an error. */
  #onError(error: Error): void {
    for (let bytes = this.socket.read(); bytes !== null; bytes = this.socket.read())
      this.user?.onBytes(bytes);
    this.user?.onError(error);
  }

  #userOrClose(): ConnectionUser | undefined {
    if (this.user === undefined) this.socket.destroy();
    return this.user;
  }
}
