// Open connections and their deadlines. One timer looks at all of them, so a call sets a number and no timer of its own.

import type { Socket } from 'node:net';

/** A deadline is noticed at most so much later. */
const CHECK_INTERVAL_MS = 500;

export const NO_DEADLINE = Number.POSITIVE_INFINITY;

/** The time of sockets: monotonic, and apart from the clock of limits. */
export function uptimeMs(): number {
  return 1_000 * process.uptime();
}

export interface TimedConnection {
  readonly socket: Socket;
  /** By `uptimeMs()`. */
  readonly deadlineMs: number;
  /** Called at each look for as long as the deadline is past. */
  onDeadline(): void;
}

/** Without connections it has no timer. */
export class ConnectionSet<Connection extends TimedConnection> {
  readonly #connections = new Set<Connection>();
  #timer: NodeJS.Timeout | undefined;

  /** Keeps a connection until its socket closes. */
  add(connection: Connection): void {
    if (this.#connections.size === 0)
      this.#timer = setInterval(() => this.#check(), CHECK_INTERVAL_MS).unref();
    this.#connections.add(connection);
    connection.socket.once('close', () => {
      this.#connections.delete(connection);
      if (this.#connections.size === 0) clearInterval(this.#timer);
    });
  }

  all(): Iterable<Connection> {
    return this.#connections;
  }

  #check(): void {
    const nowMs = uptimeMs();
    // After the process was stalled, what came in time is read first.
    setImmediate(() => {
      for (const connection of this.#connections) if (connection.deadlineMs <= nowMs) connection.onDeadline();
    });
  }
}
