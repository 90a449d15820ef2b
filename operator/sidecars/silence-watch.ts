// Closes the connections of sidecars that are frozen or unreachable. Sidecars of all versions send a ping every 10 s
// (lib/wire/channel.ts), so the replica sends none of its own. They would double the CPU time of an idle connection.

import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';

type Connection = Pick<Socket, 'bytesRead' | 'destroy'>;

const CHECK_MS = 2_000;

/**
 * A connection is closed after this many consecutive checks without input: 14 to 16 s. Checks are counted instead of
 * time, so that a replica that was frozen itself does not drop all its sidecars.
 */
const MAX_SILENT_CHECKS = 7;

export class SilenceWatch {
  readonly #seen = new WeakMap<Connection, { bytes: number; silentChecks: number }>();
  readonly #timer: Timer;

  /** Watches the connections that are in `connections` at each check. */
  constructor(connections: Iterable<Connection>, clock: Clock) {
    this.#timer = clock.every(CHECK_MS, () => {
      for (const connection of connections) this.#check(connection);
    });
  }

  close(): void {
    this.#timer.cancel();
  }

  #check(connection: Connection): void {
    const bytes = connection.bytesRead;
    const seen = this.#seen.getOrInsertComputed(connection, () => ({ bytes: -1, silentChecks: 0 }));
    seen.silentChecks = bytes === seen.bytes ? seen.silentChecks + 1 : 0;
    seen.bytes = bytes;
    if (seen.silentChecks >= MAX_SILENT_CHECKS) connection.destroy();
  }
}
