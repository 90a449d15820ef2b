// Tracks the connections that this process opens, because the kernel forgets a connection's owner once it is closed.

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { formatEndpoint, toPlainAddress } from '../../../lib/runtime/sockets/endpoint.ts';
import type { TcpSocket } from '../../../lib/runtime/sockets/socket-table.ts';

/** Node announces every client socket on this channel, whichever library opens it. */
const CHANNEL = 'net.client.socket';

/** How long the kernel may list a closed connection: FIN_WAIT2 and TIME_WAIT take a minute each. */
const LINGER_MS = 180_000;

const DISOWNED = Symbol('disowned');

/** Declares that a connected socket carries an agent's ungoverned traffic, so that it counts as the agent's own. */
export function disown(socket: Socket): void {
  socket.emit(DISOWNED);
}

/** Tracks keys that are in use or were recently released. */
class Claims<Key> {
  readonly #clock: Clock;
  readonly #refCounts = new Map<Key, number>();
  readonly #untilMs = new Map<Key, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  acquire(key: Key): void {
    this.#refCounts.set(key, (this.#refCounts.get(key) ?? 0) + 1);
  }

  release(key: Key): void {
    const count = (this.#refCounts.get(key) ?? 0) - 1;
    if (count > 0) this.#refCounts.set(key, count);
    else this.#refCounts.delete(key);
  }

  linger(key: Key): void {
    this.#untilMs.set(key, this.#clock.nowMs() + LINGER_MS);
  }

  isAcquired(key: Key): boolean {
    return this.#refCounts.has(key);
  }

  has(key: Key): boolean {
    return this.#refCounts.has(key) || this.#untilMs.has(key);
  }

  sweep(): void {
    const nowMs = this.#clock.nowMs();
    for (const [key, untilMs] of this.#untilMs) if (untilMs < nowMs) this.#untilMs.delete(key);
  }
}

/** Tracks this process's connections from its construction until `close`. */
export class OwnConnections {
  /** Keyed by local port only, because a network plugin may replace a Service's address with that of a pod. */
  readonly #ports: Claims<number>;
  /**
   * The remote endpoints of connection attempts with an unknown local port. The kernel may still have completed these
   * connections.
   */
  readonly #attempts: Claims<string>;
  // The cast follows Node's documentation of the channel.
  readonly #listener = (message: unknown): void => this.#track((message as { socket: Socket }).socket);

  constructor(clock: Clock) {
    this.#ports = new Claims(clock);
    this.#attempts = new Claims(clock);
    subscribe(CHANNEL, this.#listener);
  }

  /** Whether this process now has a connection from that port. */
  isOpenFrom(port: number): boolean {
    return this.#ports.isAcquired(port);
  }

  /** Whether this socket could belong to this process. */
  mayOwn({ local, remote }: TcpSocket): boolean {
    return this.#ports.has(local.port) || this.#attempts.has(formatEndpoint(remote));
  }

  /** Counts closed connections from this port as our own for another LINGER_MS. */
  adopt(port: number): void {
    this.#ports.linger(port);
  }

  /** Forgets the connections that the kernel has dropped. `listed` are the sockets currently in the kernel's table. */
  sweep(listed: readonly TcpSocket[]): void {
    // The kernel keeps a connection longer if its peer does not respond.
    for (const { state, local } of listed)
      if (state === 'closed' && this.#ports.has(local.port)) this.adopt(local.port);
    this.#ports.sweep();
    this.#attempts.sweep();
  }

  close(): void {
    unsubscribe(CHANNEL, this.#listener);
  }

  #track(socket: Socket): void {
    const attempts: string[] = [];
    let port: number | undefined;
    const giveUpAttempts = (): void => {
      for (const remote of attempts.splice(0)) {
        this.#attempts.release(remote);
        this.#attempts.linger(remote);
      }
    };
    socket.on('connectionAttempt', (address, remotePort) => {
      const remote = formatEndpoint({ address: toPlainAddress(address), port: remotePort });
      attempts.push(remote);
      this.#attempts.acquire(remote);
    });
    // Prepend the listener, because another listener may destroy the socket, after which its port is unavailable.
    socket.prependOnceListener('connect', () => {
      port = socket.localPort;
      if (port === undefined) return;
      this.#ports.acquire(port);
      // Addresses are tried one after the other, so the last attempt is the one that connected.
      this.#attempts.release(attempts.pop() ?? '');
      giveUpAttempts();
    });
    socket.once(DISOWNED, () => {
      if (port !== undefined) this.#ports.release(port);
      port = undefined;
    });
    socket.once('close', () => {
      giveUpAttempts();
      if (port === undefined) return;
      this.#ports.release(port);
      this.#ports.linger(port);
    });
  }
}
