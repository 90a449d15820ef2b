// Writes a request to an upstream. Its framing is always ours, never the caller's bytes.

import type { Socket } from 'node:net';
import { NO_BYTES } from './body-piece.ts';
import type { OutgoingRequest } from './dispatcher.ts';
import { NO_FIELDS, toFieldLines } from './fields.ts';
import { IncomingBody } from './incoming-body.ts';
import { MessageWriter } from './message-writer.ts';

/** Methods for which servers expect a body, and so a length even of 0 (RFC 9110, 8.6). */
const WITH_BODY: ReadonlySet<string> = new Set(['POST', 'PUT', 'PATCH', 'QUERY', 'PROPFIND', 'PROPPATCH']);

/** So much of a body that is at hand is written in one turn of the event loop: TLS encrypts all that it is given at once. */
const SLICE_BYTES = 512 * 1_024;

export class RequestSender {
  readonly #socket: Socket;
  readonly #writer: MessageWriter;
  /** Of a body that is at hand, the parts that are not written. */
  readonly #body: Buffer[] | IncomingBody;
  readonly #keepsAlive: boolean;
  #hasEnded = false;
  #waitsForTurn = false;

  constructor(socket: Socket, host: string, { method, target, fields, body }: OutgoingRequest) {
    const unsent = body instanceof IncomingBody ? body : Array.isArray(body) ? [...body] : [body];
    const framing =
      unsent instanceof IncomingBody ? unsent.framing : unsent.reduce((sum, { length }) => sum + length, 0);
    const expectsBody = WITH_BODY.has(method);
    // Some servers take an unexpected body for the next request, and some send a body to HEAD.
    this.#keepsAlive = expectsBody || (framing === 0 && method !== 'HEAD');
    const connection = this.#keepsAlive ? 'keep-alive' : 'close';
    let head = `${method} ${target} HTTP/1.1\r\nhost: ${host}\r\nconnection: ${connection}\r\n${toFieldLines(fields)}`;
    if (framing === 'chunked') head += 'transfer-encoding: chunked\r\n';
    else if (framing > 0 || expectsBody) head += `content-length: ${framing}\r\n`;
    this.#socket = socket;
    this.#writer = new MessageWriter(socket, `${head}\r\n`, framing === 'chunked');
    this.#body = unsent;
  }

  /** The upstream takes the body as fast as it comes, and more is to come. */
  get waitsForCaller(): boolean {
    return this.#body instanceof IncomingBody && this.#mayWrite;
  }

  /** All of it is written, and another request may follow it. */
  get allowsReuse(): boolean {
    return this.#keepsAlive && this.#hasEnded;
  }

  /** Writes what has come of the body, unless the upstream is behind. */
  send(): void {
    if (!this.#mayWrite) return;
    const body = this.#body;
    if (body instanceof IncomingBody) this.#write(body.take(), body.isComplete);
    else if (body.length === 1 && (body[0]?.length ?? 0) <= SLICE_BYTES)
      this.#write(body[0] ?? NO_BYTES, true);
    else this.#writeSlice(body);
  }

  get #mayWrite(): boolean {
    return !this.#hasEnded && !this.#waitsForTurn && !this.#socket.writableNeedDrain;
  }

  #write(data: Buffer, isLast: boolean): void {
    this.#hasEnded = isLast;
    if (isLast) this.#writer.end(data, NO_FIELDS);
    else this.#writer.write(data);
  }

  #writeSlice(parts: Buffer[]): void {
    this.#socket.cork();
    for (let roomBytes = SLICE_BYTES; roomBytes > 0 && !this.#hasEnded; ) {
      const part = parts.shift() ?? NO_BYTES;
      if (part.length > roomBytes) parts.unshift(part.subarray(roomBytes));
      this.#write(part.subarray(0, roomBytes), parts.length === 0);
      roomBytes -= part.length;
    }
    this.#socket.uncork();
    if (this.#hasEnded) return;
    this.#waitsForTurn = true;
    setImmediate(() => {
      this.#waitsForTurn = false;
      if (this.#socket.writable) this.send();
    });
  }
}
