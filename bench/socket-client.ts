// A WebSocket client for the Responses and Realtime APIs that requests one response at a time.

import { once } from 'node:events';
import { WebSocket } from 'ws';
import type { Request } from './raw-client.ts';

export class SocketClient {
  readonly #socket: WebSocket;
  readonly #body: string;

  constructor({ url, body }: Request) {
    this.#socket = new WebSocket(url, { perMessageDeflate: false });
    this.#body = body;
  }

  async open(): Promise<void> {
    await once(this.#socket, 'open');
  }

  /**
   * Sends the request, and resolves when its response is complete.
   *
   * @throws If the server sends an error event.
   */
  call(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#socket.removeAllListeners('message').on('message', (event: Buffer) => {
        const start = event.toString('latin1', 0, 32);
        if (/"response\.(?:completed|done)"/.test(start)) resolve();
        else if (start.includes('"error"')) reject(new Error(`not answered: ${event}`));
      });
      this.#socket.send(this.#body);
    });
  }

  close(): void {
    this.#socket.terminate();
  }
}
