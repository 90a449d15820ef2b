// Asks the kernel which account a local TCP socket belongs to. design/adr/0083-owning-account.md says why this, and no
// token, proves the owning account.

import { formatEndpoint, type TcpEndpoint } from './endpoint.ts';
import { type OwnedSocket, streamLsofSockets } from './lsof-table.ts';
import { streamSockets } from './socket-table.ts';

/** Lists the connected sockets that a process has open, and at least those whose local port is one of `ports`. */
export type ReadSockets = (ports: ReadonlySet<number>) => AsyncIterable<OwnedSocket>;

/** The kernel does not list its sockets atomically, and can skip one while others close. */
const MAX_READS = 3;

type Lookup = {
  readonly local: TcpEndpoint;
  readonly remote: TcpEndpoint;
  readsLeft: number;
  resolve(uid: number | undefined): void;
};

export class SocketAccounts {
  readonly #read: ReadSockets;
  readonly #waiting: Lookup[] = [];
  #isReading = false;
  #failure: string | undefined;

  constructor(read: ReadSockets) {
    this.#read = read;
  }

  /** Why the last read failed, if it did. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /**
   * Resolves to the uid of the socket at `local` that is connected to `remote`. Resolves to undefined if no process
   * that this one can see has such a socket. Never rejects.
   */
  uidOf(local: TcpEndpoint, remote: TcpEndpoint): Promise<number | undefined> {
    return new Promise((resolve) => {
      this.#waiting.push({ local, remote, readsLeft: MAX_READS, resolve });
      if (!this.#isReading) void this.#serveWaiting();
    });
  }

  /** A read takes milliseconds, so only one runs at a time, for all the lookups that were waiting at its start. */
  async #serveWaiting(): Promise<void> {
    this.#isReading = true;
    while (this.#waiting.length > 0) {
      const open = new Set(this.#waiting.splice(0));
      this.#failure = await this.#resolveFound(open).then(
        () => undefined,
        (error: Error) => error.message,
      );
      for (const lookup of open)
        if (--lookup.readsLeft > 0) this.#waiting.push(lookup);
        else lookup.resolve(undefined);
    }
    this.#isReading = false;
  }

  /** Resolves and removes each lookup whose socket one read finds. */
  async #resolveFound(open: Set<Lookup>): Promise<void> {
    const byEnds = Map.groupBy(open, toKey);
    for await (const socket of this.#read(new Set([...open].map(({ local }) => local.port)))) {
      for (const lookup of byEnds.get(toKey(socket)) ?? []) {
        open.delete(lookup);
        lookup.resolve(socket.uid);
      }
      if (open.size === 0) return;
    }
  }
}

function toKey({ local, remote }: Pick<Lookup, 'local' | 'remote'>): string {
  return `${formatEndpoint(local)} ${formatEndpoint(remote)}`;
}

/** The accounts of the sockets in this process's network namespace. */
export const SOCKET_ACCOUNTS = new SocketAccounts(
  process.platform === 'linux'
    ? // The kernel lists a socket that its process has closed with the uid 0.
      (ports) => streamSockets('/proc/self/net', (state, port) => state === 'open' && ports.has(port))
    : streamLsofSockets,
);
