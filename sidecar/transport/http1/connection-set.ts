// Tracks open connections and their deadlines. A single timer checks all of them, so a call only has to set a timestamp
// instead of creating a timer.

import type { Socket } from 'node:net';

/** The check interval, and therefore the maximum delay in noticing a deadline. */
const CHECK_INTERVAL_MS = 500;

export const NO_DEADLINE = Number.POSITIVE_INFINITY;

/** The clock for socket deadlines. It is monotonic, and separate from the clock that limits use. */
export function uptimeMs(): number {
  return 1_000 * process.uptime();
}

export interface TimedConnection {
  readonly socket: Socket;
  /** The deadline, on the `uptimeMs()` clock. */
  readonly deadlineMs: number;
  /** Called on every check after the deadline has passed. */
  onDeadline(): void;
}

/** A set of connections with deadlines. Its timer runs only while the set is not empty. */
export class ConnectionSet<Connection extends TimedConnection> {
  readonly #connections = new Set<Connection>();
  #timer: NodeJS.Timeout | undefined;

  /** Tracks a connection until its socket closes. */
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
    // If the process has stalled, read the data that arrived in time before enforcing deadlines.
    setImmediate(() => {
      for (const connection of this.#connections) if (connection.deadlineMs <= nowMs) connection.onDeadline();
    });
  }
}
