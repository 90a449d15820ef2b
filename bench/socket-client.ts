// A client of Responses on a WebSocket: one response at a time.

import { once } from 'node:events';
import { WebSocket } from 'ws';
import type { Request } from './raw-client.ts';

export class SocketClient {
  readonly #socket: WebSocket;
  readonly #opened: Promise<unknown>;
  readonly #body: string;

  constructor({ url, body }: Request) {
    this.#socket = new WebSocket(url, { perMessageDeflate: false });
    this.#opened = once(this.#socket, 'open');
    this.#body = body;
  }

  /** Sends the request; resolves when its response is complete. Rejects on an error event. */
  async call(): Promise<void> {
    await this.#opened;
    await new Promise<void>((resolve, reject) => {
      this.#socket.removeAllListeners('message').on('message', (event: Buffer) => {
        if (event.includes('"response.completed"')) resolve();
        else if (event.includes('"error"')) reject(new Error(`not answered: ${event}`));
      });
      this.#socket.send(this.#body);
    });
  }

  close(): void {
    this.#socket.terminate();
  }
}
