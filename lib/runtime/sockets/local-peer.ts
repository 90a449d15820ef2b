// The program at the other end of a local connection, and whether its account is trusted.

import type { Socket } from 'node:net';
import { type TcpEndpoint, toPlainAddress } from './endpoint.ts';
import { SOCKET_ACCOUNTS } from './socket-accounts.ts';

/** The accounts that are trusted besides the owner, by uid. */
export type Accounts = ReadonlySet<number> | 'any';

/** Trusts only the owner: the account of this process, and root. */
export const OWNER_ONLY: Accounts = new Set();

/** The value of the header `flyball-reason` in every denial of an account. */
export const ACCOUNT_NOT_ALLOWED = 'ACCOUNT_NOT_ALLOWED';

const PEERS = new WeakMap<Socket, LocalPeer>();

/** It does not retain its socket, and asks the kernel when first needed. It asks again only after a failure. */
export class LocalPeer {
  readonly #far: TcpEndpoint;
  readonly #near: TcpEndpoint;
  #uid: Promise<number | undefined> | undefined;

  private constructor({ remoteAddress = '', remotePort = 0, localAddress = '', localPort = 0 }: Socket) {
    this.#far = { address: toPlainAddress(remoteAddress), port: remotePort };
    this.#near = { address: toPlainAddress(localAddress), port: localPort };
  }

  /** Returns the peer of a connected socket. */
  static of(socket: Socket): LocalPeer {
    return PEERS.getOrInsertComputed(socket, () => new LocalPeer(socket));
  }

  /** Resolves to the peer's user id, or to undefined if it is unknown. Never rejects. */
  async uid(): Promise<number | undefined> {
    this.#uid ??= SOCKET_ACCOUNTS.uidOf(this.#far, this.#near);
    const uid = await this.#uid;
    if (uid === undefined) this.#uid = undefined;
    return uid;
  }

  /** Resolves to whether the peer is the owner or one of `accounts`. An unknown account is not trusted. Never rejects. */
  async isTrusted(accounts: Accounts): Promise<boolean> {
    if (accounts === 'any') return true;
    const uid = await this.uid();
    // Root can become any account, and a container runtime forwards ports as root.
    return uid !== undefined && (uid === 0 || uid === process.geteuid?.() || accounts.has(uid));
  }
}

/** Names the account of this process in a denial, or says why no account can be recognized. */
export function describeOwner(): string {
  const { failure } = SOCKET_ACCOUNTS;
  return failure === undefined
    ? `the account that runs this Flyball (uid ${process.geteuid?.()})`
    : `an account that Flyball can identify (failed to list sockets: ${failure})`;
}
