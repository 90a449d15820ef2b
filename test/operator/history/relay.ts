// A TCP relay on this machine that a test can cut, and that records what was sent through it.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export class Relay {
  /** The data sent by clients. */
  readonly sent: Buffer[] = [];
  readonly #server = createServer((client) => this.#accept(client));
  readonly #sockets = new Set<Socket>();
  #port: number | undefined;

  /** Resolves to HOST:PORT. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Drops all connections and forwards new ones to this local port, or nowhere if it is omitted. */
  lead(port?: number): void {
    this.#port = port;
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }

  close(): void {
    this.lead();
    this.#server.close();
  }

  #accept(client: Socket): void {
    if (this.#port === undefined) {
      client.destroy();
      return;
    }
    const server = connect(this.#port, '127.0.0.1');
    client.on('data', (bytes: Buffer) => this.sent.push(bytes));
    for (const [from, to] of [
      [client, server],
      [server, client],
    ] as const) {
      this.#sockets.add(from);
      from.on('error', () => to.destroy()).pipe(to);
    }
  }
}
