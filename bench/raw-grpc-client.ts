// A gRPC client on a raw socket: unary calls, many at once on one connection.

import type { Socket } from 'node:net';
import {
  DATA,
  END_STREAM,
  GOAWAY,
  HEADERS,
  headersFrame,
  MESSAGE_HEAD_BYTES,
  messageFrame,
  openConnection,
} from './raw-http2.ts';

type Waiting = {
  message: Buffer | undefined;
  readonly resolve: (message: Buffer) => void;
  readonly reject: (error: Error) => void;
};

/** One connection. */
export class RawGrpcClient {
  readonly #socket: Socket;
  readonly #authority: string;
  readonly #waiting = new Map<number, Waiting>();
  #nextStream = 1;

  /** `target` is HOST:PORT. */
  constructor(target: string) {
    this.#authority = target;
    this.#socket = openConnection(target, (type, flags, stream, payload) => {
      if (type === GOAWAY) this.#fail('the server closes the connection');
      else if (type === DATA || type === HEADERS) this.#onAnswer(type, flags, stream, payload);
    });
    this.#socket.on('close', () => this.#fail('the connection broke'));
  }

  /**
   * Calls a method, such as `/flyball.v1.LimitsService/Check`.
   *
   * @throws If the response contains no message.
   */
  call(path: string, message: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const stream = this.#nextStream;
      this.#nextStream += 2;
      this.#waiting.set(stream, { message: undefined, resolve, reject });
      const head = headersFrame(stream, this.#authority, path);
      this.#socket.write(Buffer.concat([head, messageFrame(stream, END_STREAM, message)]));
    });
  }

  close(): void {
    this.#waiting.clear();
    this.#socket.destroy();
  }

  #onAnswer(type: number, flags: number, stream: number, payload: Buffer): void {
    const waiting = this.#waiting.get(stream);
    if (waiting === undefined) return;
    if (type === DATA && payload.length >= MESSAGE_HEAD_BYTES) {
      // Messages are only a few hundred bytes, so each arrives in a single frame.
      waiting.message = Buffer.from(payload.subarray(MESSAGE_HEAD_BYTES));
    }
    if ((flags & END_STREAM) === 0) return;
    this.#waiting.delete(stream);
    if (waiting.message === undefined) waiting.reject(new Error('a call was refused'));
    else waiting.resolve(waiting.message);
  }

  #fail(reason: string): void {
    for (const { reject } of this.#waiting.values()) reject(new Error(reason));
    this.#waiting.clear();
  }
}
