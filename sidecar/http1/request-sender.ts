// Writes a request to an upstream. Its framing is always ours, never the caller's bytes.

import type { Socket } from 'node:net';
import type { OutgoingRequest } from './dispatcher.ts';
import { NO_FIELDS, toFieldLines } from './fields.ts';
import { IncomingBody } from './incoming-body.ts';
import { MessageWriter } from './message-writer.ts';

/** Methods for which servers expect a body, and so a length even of 0 (RFC 9110, 8.6). */
const WITH_BODY: ReadonlySet<string> = new Set(['POST', 'PUT', 'PATCH', 'QUERY', 'PROPFIND', 'PROPPATCH']);

export class RequestSender {
  readonly #socket: Socket;
  readonly #writer: MessageWriter;
  readonly #body: OutgoingRequest['body'];
  readonly #keepsAlive: boolean;
  #hasEnded = false;

  constructor(socket: Socket, host: string, { method, target, fields, body }: OutgoingRequest) {
    const framing = body instanceof IncomingBody ? body.framing : body.length;
    const expectsBody = WITH_BODY.has(method);
    // Some servers take an unexpected body for the next request, and some send a body to HEAD.
    this.#keepsAlive = expectsBody || (framing === 0 && method !== 'HEAD');
    const connection = this.#keepsAlive ? 'keep-alive' : 'close';
    let head = `${method} ${target} HTTP/1.1\r\nhost: ${host}\r\nconnection: ${connection}\r\n${toFieldLines(fields)}`;
    if (framing === 'chunked') head += 'transfer-encoding: chunked\r\n';
    else if (framing > 0 || expectsBody) head += `content-length: ${framing}\r\n`;
    this.#socket = socket;
    this.#writer = new MessageWriter(socket, `${head}\r\n`, framing === 'chunked');
    this.#body = body;
  }

  /** The upstream takes the body as fast as it comes, and more is to come. */
  get waitsForCaller(): boolean {
    return !this.#hasEnded && !this.#socket.writableNeedDrain;
  }

  /** All of it has left, and another request may follow it. */
  get allowsReuse(): boolean {
    return this.#keepsAlive && this.#hasEnded && this.#socket.writableLength === 0;
  }

  /** Writes what has come of the body, unless the upstream is behind. */
  send(): void {
    if (!this.waitsForCaller) return;
    const body = this.#body;
    const isStreamed = body instanceof IncomingBody;
    const data = isStreamed ? body.take() : body;
    this.#hasEnded = !isStreamed || body.isComplete;
    if (this.#hasEnded) this.#writer.end(data, NO_FIELDS);
    else this.#writer.write(data);
  }
}
