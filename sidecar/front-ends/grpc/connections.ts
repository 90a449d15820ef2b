// Tracks the connections of gRPC clients. grpc-js hides its sessions, but it accepts injected sockets and reports each
// call's peer address. So each socket gets a unique name as its address. That also works for Unix sockets, which have
// no peer address.

import type { Socket } from 'node:net';
import type { Accounts, LocalPeer } from '../../../lib/runtime/sockets/local-peer.ts';
import { OpenCalls } from '../../call/open-calls.ts';
import type { GrpcConnection } from './reservation.ts';

/** `peer` is undefined for a Unix socket, which only the owner can open. */
type OpenConnection = {
  readonly connection: GrpcConnection;
  readonly socket: Socket;
  readonly peer: LocalPeer | undefined;
};

/** The open connections by name. */
export class Connections {
  readonly #open = new Map<string, OpenConnection>();
  readonly #closed: (connection: GrpcConnection) => void;
  #count = 0;

  /** `closed` is called once for each connection, when no more calls can arrive on it. */
  constructor(closed: (connection: GrpcConnection) => void) {
    this.#closed = closed;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Names a new socket. Call it before the socket is passed to grpc-js. */
  add(socket: Socket, peer?: LocalPeer): void {
    const connection: GrpcConnection = { id: ++this.#count, isOpen: true, claims: 0, bound: new OpenCalls() };
    const name = `connection-${connection.id}`;
    Object.defineProperty(socket, 'remoteAddress', { value: name });
    // Otherwise grpc-js would append the port to the name.
    Object.defineProperty(socket, 'remotePort', { value: undefined });
    this.#open.set(name, { connection, socket, peer });
    socket.once('close', () => {
      connection.isOpen = false;
      this.#open.delete(name);
      this.#closed(connection);
    });
  }

  /** The connection of a call, by the peer name that grpc-js reports. Undefined once it has closed. */
  find(peer: string): GrpcConnection | undefined {
    return this.#open.get(peer)?.connection;
  }

  /** Resolves to whether this connection is open, and comes from the owner or from one of `accounts`. Never rejects. */
  async isTrusted(name: string, accounts: Accounts): Promise<boolean> {
    const open = this.#open.get(name);
    return open !== undefined && (open.peer?.isTrusted(accounts) ?? true);
  }

  /** Closes all connections immediately. */
  destroy(): void {
    for (const { socket } of this.#open.values()) socket.destroy();
  }
}
