// The connections of gRPC clients. grpc-js does not show its sessions, but it takes sockets from us and says of each call
// which address it came from: so a socket of ours says its own name in place of an address. Unix sockets have none.

import type { Socket } from 'node:net';
import { OpenCalls } from '../call/open-calls.ts';
import type { Connection } from './reservation.ts';

/** The open connections by name. */
export class Connections {
  readonly #open = new Map<string, { readonly connection: Connection; readonly socket: Socket }>();
  readonly #closed: (connection: Connection) => void;
  #count = 0;

  /** `closed` is called once for each connection, when nothing more can come on it. */
  constructor(closed: (connection: Connection) => void) {
    this.#closed = closed;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Names a new socket. Before it is given to grpc-js. */
  add(socket: Socket): void {
    const connection: Connection = { id: ++this.#count, isOpen: true, claims: 0, bound: new OpenCalls() };
    const name = `connection-${connection.id}`;
    Object.defineProperty(socket, 'remoteAddress', { value: name });
    // Else grpc-js would append it to the name.
    Object.defineProperty(socket, 'remotePort', { value: undefined });
    this.#open.set(name, { connection, socket });
    socket.once('close', () => {
      connection.isOpen = false;
      this.#open.delete(name);
      this.#closed(connection);
    });
  }

  /** The connection that a call came on, by what grpc-js calls its peer; undefined once it has closed. */
  find(peer: string): Connection | undefined {
    return this.#open.get(peer)?.connection;
  }

  /** Closes all of them at once. */
  destroy(): void {
    for (const { socket } of this.#open.values()) socket.destroy();
  }
}
