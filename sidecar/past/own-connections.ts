// The connections that this process has opened. The kernel forgets whose a connection was once it is closed, so they are noted here.

import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import type { Clock } from '../../runtime/clock.ts';
import { formatEndpoint, toPlainAddress } from './endpoint.ts';
import type { TcpSocket } from './socket-table.ts';

/** Node announces every client socket there, whichever library opens it. */
const CHANNEL = 'net.client.socket';

/** From its close until the kernel has dropped a connection: FIN_WAIT2 and TIME_WAIT take a minute each. */
const LINGER_MS = 180_000;

/** Keys that are held, or were a short while ago. */
class Claims<Key> {
  readonly #clock: Clock;
  readonly #held = new Map<Key, number>();
  readonly #untilMs = new Map<Key, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  hold(key: Key): void {
    this.#held.set(key, (this.#held.get(key) ?? 0) + 1);
  }

  release(key: Key): void {
    const count = (this.#held.get(key) ?? 0) - 1;
    if (count > 0) this.#held.set(key, count);
    else this.#held.delete(key);
  }

  linger(key: Key): void {
    this.#untilMs.set(key, this.#clock.nowMs() + LINGER_MS);
  }

  isHeld(key: Key): boolean {
    return this.#held.has(key);
  }

  has(key: Key): boolean {
    return this.#held.has(key) || this.#untilMs.has(key);
  }

  sweep(): void {
    const nowMs = this.#clock.nowMs();
    for (const [key, untilMs] of this.#untilMs) if (untilMs < nowMs) this.#untilMs.delete(key);
  }
}

/** Notes them from its making until it is closed. */
export class OwnConnections {
  /** By local port alone: a network plugin may put a pod's address in place of that of its Service. */
  readonly #ports: Claims<number>;
  /** Remote ends of attempts whose local port is not known. The kernel may have connected them all the same. */
  readonly #attempts: Claims<string>;
  // As Node documents the channel.
  readonly #listener = (message: unknown): void => this.#follow((message as { socket: Socket }).socket);

  constructor(clock: Clock) {
    this.#ports = new Claims(clock);
    this.#attempts = new Claims(clock);
    subscribe(CHANNEL, this.#listener);
  }

  /** Has this process a connection from that port now? */
  isOpenFrom(port: number): boolean {
    return this.#ports.isHeld(port);
  }

  /** Could this socket be one of this process? */
  mayOwn({ local, remote }: TcpSocket): boolean {
    return this.#ports.has(local.port) || this.#attempts.has(formatEndpoint(remote));
  }

  /** What is closed at this port counts as our own for a further while. */
  adopt(port: number): void {
    this.#ports.linger(port);
  }

  /** Forgets the connections that the kernel has dropped. `listed`: what it has now. */
  sweep(listed: readonly TcpSocket[]): void {
    // It keeps one for longer whose peer does not answer.
    for (const { state, local } of listed)
      if (state === 'closed' && this.#ports.has(local.port)) this.adopt(local.port);
    this.#ports.sweep();
    this.#attempts.sweep();
  }

  close(): void {
    unsubscribe(CHANNEL, this.#listener);
  }

  #follow(socket: Socket): void {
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
      this.#attempts.hold(remote);
    });
    // First: another listener may destroy the socket, which then has no port.
    socket.prependOnceListener('connect', () => {
      port = socket.localPort;
      if (port === undefined) return;
      this.#ports.hold(port);
      // Addresses are tried one after the other, so the last one has answered.
      this.#attempts.release(attempts.pop() ?? '');
      giveUpAttempts();
    });
    socket.once('close', () => {
      giveUpAttempts();
      if (port === undefined) return;
      this.#ports.release(port);
      this.#ports.linger(port);
    });
  }
}
