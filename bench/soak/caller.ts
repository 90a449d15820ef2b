// An agent on a raw socket, which may send anything and disconnect at any byte. It keeps its connection until one side
// closes it.

import { connect, type Socket } from 'node:net';
import { isComplete } from '../raw-client.ts';

export class Caller {
  readonly #port: number;
  readonly #patienceMs: number;
  #socket: Socket | undefined;
  #seen = '';
  #onChange: (() => void) | undefined;

  /** Closes a connection that is idle for `patienceMs`; 0 disables the timeout. */
  constructor(port: number, patienceMs: number) {
    this.#patienceMs = patienceMs;
    this.#port = port;
  }

  /** Resolves when the bytes are flushed to the operating system. */
  send(bytes: string): Promise<unknown> {
    this.#socket ??= this.#connect();
    this.#seen = '';
    return new Promise((resolve) => this.#socket?.write(bytes, resolve));
  }

  /**
   * Waits for the complete response, or until `isEnough` returns true, and resolves to its status. If the connection
   * closes first, " broken" is appended.
   */
  answer(isEnough: (seen: string) => boolean = isComplete): Promise<string> {
    return new Promise((resolve) => {
      this.#onChange = () => {
        const isWhole = isEnough(this.#seen);
        if (!isWhole && this.#socket !== undefined) return;
        this.#onChange = undefined;
        const status = this.#seen.slice('HTTP/1.1 '.length, 'HTTP/1.1 200'.length) || 'nothing';
        if (/\r\nconnection: close\r\n/i.test(this.#seen)) this.leave();
        resolve(isWhole ? status : `${status} broken`);
      };
      this.#onChange();
    });
  }

  /** Closes the caller's connection. */
  leave(): void {
    this.#socket?.destroy();
    this.#socket = undefined;
    this.#onChange?.();
  }

  #connect(): Socket {
    const socket = connect({ host: '127.0.0.1', port: this.#port, noDelay: true, timeout: this.#patienceMs });
    const onGone = (): void => {
      if (this.#socket === socket) this.leave();
    };
    socket.on('data', (piece: Buffer) => {
      this.#seen += piece.toString('latin1');
      this.#onChange?.();
    });
    return socket.on('error', onGone).on('close', onGone).on('timeout', onGone);
  }
}
