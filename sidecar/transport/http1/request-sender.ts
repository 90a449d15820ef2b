// Writes a request to an upstream. The framing is always generated here, and never copied from the client.

import type { Socket } from 'node:net';
import { NO_BYTES } from './body-piece.ts';
import type { OutgoingRequest } from './dispatcher.ts';
import { NO_FIELDS, toFieldLines } from './fields.ts';
import { IncomingBody } from './incoming-body.ts';
import { MessageWriter } from './message-writer.ts';

/** Methods for which servers expect a body. These requests get a content-length even if it is 0 (RFC 9110, 8.6). */
const WITH_BODY: ReadonlySet<string> = new Set(['POST', 'PUT', 'PATCH', 'QUERY', 'PROPFIND', 'PROPPATCH']);

/**
 * An in-memory body is written in slices of at most this size, one per turn of the event loop. This bounds blocking,
 * because TLS encrypts each write synchronously.
 */
const SLICE_BYTES = 512 * 1_024;

export class RequestSender {
  readonly #socket: Socket;
  readonly #writer: MessageWriter;
  /** The unsent parts of an in-memory body, or the streamed body. */
  readonly #body: Buffer[] | IncomingBody;
  readonly #keepsAlive: boolean;
  #hasEnded = false;
  #waitsForTurn = false;

  constructor(socket: Socket, host: string, request: OutgoingRequest) {
    const { method, target, fields, body, upgrade, isToGateway = false } = request;
    const unsent = body instanceof IncomingBody ? body : Array.isArray(body) ? [...body] : [body];
    const framing =
      unsent instanceof IncomingBody ? unsent.framing : unsent.reduce((sum, { length }) => sum + length, 0);
    const expectsBody = WITH_BODY.has(method);
    // Some servers mistake an unexpected body for the next request, and some send a body in response to HEAD.
    this.#keepsAlive = expectsBody || isToGateway || (framing === 0 && method !== 'HEAD');
    const usual = this.#keepsAlive ? 'keep-alive' : 'close';
    const connection = upgrade === undefined ? usual : `Upgrade\r\nupgrade: ${upgrade}`;
    let head = `${method} ${target} HTTP/1.1\r\nhost: ${host}\r\nconnection: ${connection}\r\n${toFieldLines(fields)}`;
    if (framing === 'chunked') head += 'transfer-encoding: chunked\r\n';
    else if (framing > 0 || expectsBody) head += `content-length: ${framing}\r\n`;
    this.#socket = socket;
    this.#writer = new MessageWriter(socket, `${head}\r\n`, framing === 'chunked');
    this.#body = unsent;
  }

  /** Whether the upstream is ready for more of the body, but the client has not sent it yet. */
  get waitsForCaller(): boolean {
    return this.#body instanceof IncomingBody && this.#mayWrite();
  }

  /** Whether the entire request was written, and the connection may be reused. */
  get allowsReuse(): boolean {
    return this.#keepsAlive && this.#hasEnded;
  }

  /** Whether the entire request was flushed to the OS. See `Transfer.isFlushed`. */
  get isFlushed(): boolean {
    return this.#hasEnded && this.#socket.writableLength === 0;
  }

  /** Writes the available part of the body, unless the upstream applies backpressure. */
  send(): void {
    if (!this.#mayWrite()) return;
    const body = this.#body;
    if (body instanceof IncomingBody) this.#write(body.take(), body.isComplete);
    else if (body.length === 1 && (body[0]?.length ?? 0) <= SLICE_BYTES)
      this.#write(body.pop() ?? NO_BYTES, true);
    else this.#writeSlice(body);
  }

  #mayWrite(): boolean {
    return !this.#hasEnded && !this.#waitsForTurn && !this.#socket.writableNeedDrain;
  }

  #write(data: Buffer, isLast: boolean): void {
    this.#hasEnded = isLast;
    if (isLast) this.#writer.end(data, NO_FIELDS);
    else this.#writer.write(data);
  }

  #writeSlice(parts: Buffer[]): void {
    this.#socket.cork();
    for (let roomBytes = SLICE_BYTES; roomBytes > 0 && !this.#hasEnded;) {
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
