// An HTTP/1.1 server on node:net. For why it replaces node:http, see design/adr/0022-an-http-path-of-our-own.md.

import { createServer, type Server } from 'node:net';
import { listen } from '../../../lib/runtime/listen.ts';
import { ConnectionSet } from './connection-set.ts';
import { LocalTransfer, type SendWholeRequest } from './local-transfer.ts';
import type { RequestHandler, ServerBounds } from './request-handler.ts';
import { ServerConnection } from './server-connection.ts';
import { type OpenSocket, takeOver } from './socket-reads.ts';
import { flushAndDestroy } from './write-batch.ts';

export class HttpServer {
  readonly #server: Server;
  readonly #connections = new ConnectionSet<ServerConnection>();
  readonly #bounds: ServerBounds;
  #count = 0;

  constructor(handler: RequestHandler, bounds: ServerBounds) {
    this.#bounds = bounds;
    this.#server = createServer({ noDelay: true, pauseOnConnect: true }, (socket) =>
      this.accept((onBytes, nextRoom) => takeOver(socket, onBytes, nextRoom), handler),
    );
  }

  /** Serves a connection accepted elsewhere, and closes it together with the server's own connections. */
  accept(open: OpenSocket, handler: RequestHandler): void {
    this.#count += 1;
    this.#connections.add(new ServerConnection(open, this.#count, handler, this.#bounds));
  }

  /** Returns a function that passes requests from this process to `handler`. */
  connectLocally(handler: Pick<RequestHandler, 'onRequest'>): SendWholeRequest {
    return (request, response) => new LocalTransfer(++this.#count, response).send(request, handler);
  }

  /** True from `listen` until `close`. */
  get isListening(): boolean {
    return this.#server.listening;
  }

  /**
   * Starts listening and resolves to the bound port.
   * @throws Error (as a rejection) if listening fails, for example with EADDRINUSE or EACCES.
   */
  listen(host: string, port: number): Promise<number> {
    return listen(this.#server, host, port);
  }

  /** Stops accepting connections and closes the idle ones. Resolves when the others have closed too. */
  async close(): Promise<void> {
    const open = [...this.#connections.all()];
    for (const { isIdle, socket } of open) if (isIdle) socket.destroy();
    await Promise.all([
      new Promise((resolve) => this.#server.close(resolve)),
      ...open.map(({ socket }) => new Promise((resolve) => socket.once('close', resolve))),
    ]);
  }

  /** Closes every connection after its current response. */
  finishConnections(): void {
    for (const connection of this.#connections.all()) connection.finish();
  }

  /** Destroys every connection. */
  destroyConnections(): void {
    for (const { socket } of this.#connections.all()) flushAndDestroy(socket);
  }
}
