// Bounds the gateway's connections and open requests, so that no caller can take them from the others.
//
// A connection is new until a request on it is authenticated, and from then on either busy or idle. Each state has its
// own bound. No address has a fixed quota, because all callers may be behind one ingress.

import type { Socket } from 'node:net';
import { freeForBorrower, SharedCapacity } from '../../../core/common/caller-share.ts';
import { denyAtCapacity } from '../../../core/denial/capacity.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { RecordCapacityDenial } from '../../call/capacity-denials.ts';
import { randomJitter } from '../../call/denials.ts';
import type { Caller } from './callers/caller-access.ts';

/** The callers share `requests` and `webSockets`. The latter is also the sidecar's bound. */
const BOUNDS = { newConnections: 2_048, idleConnections: 2_048, requests: 4_096, webSockets: 1_024 };

const SHARE_USED = 'You have reached your share of open requests at this gateway: send fewer at once.';

export class GatewayBounds {
  readonly #record: RecordCapacityDenial;
  /** The accepted sockets by their addresses, because a request has the TLS socket and not the accepted one. */
  readonly #accepted = new Map<string, Socket>();
  readonly #new: ClosableSockets;
  readonly #idle: ClosableSockets;
  readonly #requests: SharedCapacity;
  readonly #webSockets: SharedCapacity;

  constructor(record: RecordCapacityDenial, bounds = BOUNDS) {
    this.#record = record;
    this.#new = new ClosableSockets(bounds.newConnections);
    this.#idle = new ClosableSockets(bounds.idleConnections);
    this.#requests = new SharedCapacity(bounds.requests, freeForBorrower);
    this.#webSockets = new SharedCapacity(bounds.webSockets, freeForBorrower);
  }

  /** Call for each accepted connection. It may close another unauthenticated one. */
  accept(socket: Socket): void {
    const key = keyOf(socket);
    this.#accepted.set(key, socket);
    socket.once('close', () => {
      if (this.#accepted.get(key) === socket) this.#accepted.delete(key);
      this.#protect(socket);
    });
    this.#addNew(socket);
  }

  /** Keeps a new connection from being closed until `waiting` resolves. The caller must bound the number of waits. */
  async keepWhile(socket: Socket, waiting: Promise<void>): Promise<void> {
    const accepted = this.#accepted.get(keyOf(socket));
    if (accepted !== undefined) this.#protect(accepted);
    await waiting;
    if (accepted !== undefined && !accepted.destroyed) this.#addNew(accepted);
  }

  /**
   * Counts a request, and keeps its connection busy, until the returned function is called. Returns a denial instead if
   * the caller has used its share.
   */
  admit(socket: Socket, given: Pick<Caller, 'user' | 'agent'>, isWebSocket: boolean): (() => void) | Denial {
    const caller = nameOf(given);
    const share = (isWebSocket ? this.#webSockets : this.#requests).shareOf(caller);
    if (share.free === 0) {
      this.#record('TOO_MANY_CALLS');
      return denyAtCapacity('TOO_MANY_CALLS', randomJitter(), SHARE_USED);
    }
    share.acquire(1);
    const accepted = this.#accepted.get(keyOf(socket));
    if (accepted !== undefined) this.#protect(accepted);
    return () => {
      share.acquire(-1);
      if (accepted !== undefined && !accepted.destroyed) this.#idle.add(caller, accepted);
    };
  }

  /** Whether the caller's WebSockets should close between calls, because it has borrowed places that others now need. */
  mustYieldSockets(caller: Pick<Caller, 'user' | 'agent'>): boolean {
    return this.#webSockets.mustYield(nameOf(caller));
  }

  #addNew(socket: Socket): void {
    if (this.#new.add(socket.remoteAddress ?? '', socket)) this.#record('TOO_MANY_CALLS');
  }

  #protect(socket: Socket): void {
    this.#new.delete(socket);
    this.#idle.delete(socket);
  }
}

function nameOf({ user, agent = '' }: Pick<Caller, 'user' | 'agent'>): string {
  return `${user}\n${agent}`;
}

function keyOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}

/** A bounded set of sockets. To make room, it closes the oldest socket of the owner that has the most. */
class ClosableSockets {
  readonly #max: number;
  readonly #ownerOf = new Map<Socket, string>();
  readonly #byOwner = new Map<string, Set<Socket>>();

  constructor(max: number) {
    this.#max = max;
  }

  /** Returns whether a socket was closed. */
  add(owner: string, socket: Socket): boolean {
    this.#ownerOf.set(socket, owner);
    this.#byOwner.getOrInsertComputed(owner, () => new Set()).add(socket);
    if (this.#ownerOf.size <= this.#max) return false;
    const [oldest = socket] = [...this.#byOwner.values()].reduce((a, b) => (b.size > a.size ? b : a));
    this.delete(oldest.destroy());
    return true;
  }

  delete(socket: Socket): void {
    const owner = this.#ownerOf.get(socket);
    if (owner === undefined) return;
    this.#ownerOf.delete(socket);
    const sockets = this.#byOwner.get(owner);
    sockets?.delete(socket);
    if (sockets?.size === 0) this.#byOwner.delete(owner);
  }
}
