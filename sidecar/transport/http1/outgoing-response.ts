// The response to one request. It chooses the framing, and whether the connection is kept alive.

import type { Socket } from 'node:net';
import { STATUS_CODES } from '../../../lib/runtime/node-http.ts';
import { NO_BYTES } from './body-piece.ts';
import { type Fields, fieldValue, NO_FIELDS, toFieldLines } from './fields.ts';
import { hasResponseBody, type RequestHead } from './head.ts';
import { type IncomingBody, READ_AHEAD_BYTES } from './incoming-body.ts';
import { MessageWriter } from './message-writer.ts';
import { flushAndDestroy, writeInBatch } from './write-batch.ts';

/** The connection to which a response is written. */
export interface ResponseSink {
  readonly socket: Socket;
  /** The idle timeout of the connection. */
  readonly idleMs: number;
  /** Called when the entire response has been flushed to the OS. */
  onWritten(): void;
}

/**
 * The events of a response.
 * - close: the response was sent, or the client has disconnected. It fires once, and never from within a method of the
 *   response.
 * - drain: `isBehind` has become false.
 */
type ResponseEvent = 'close' | 'drain';

/** Writes the response to one request. After the client has disconnected, all writes are dropped. */
export class OutgoingResponse {
  /** Whether another request may follow. Set it to false before the head to close the connection. */
  keepsAlive: boolean;
  readonly #sink: ResponseSink;
  readonly #request: RequestHead;
  readonly #requestBody: IncomingBody;
  /** Set from `begin` until `end`. */
  #writer: MessageWriter | undefined;
  #hasBegun = false;
  #hasBody = false;
  #onClose: (() => void) | undefined;
  #onDrain: (() => void) | undefined;

  constructor(sink: ResponseSink, request: RequestHead, requestBody: IncomingBody) {
    this.#sink = sink;
    this.#request = request;
    this.#requestBody = requestBody;
    this.keepsAlive = request.keepsAlive;
  }

  /** Whether `begin` has been called. */
  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** Whether the client is reading more slowly than the response is written. */
  get isBehind(): boolean {
    return this.#sink.socket.writableNeedDrain;
  }

  /**
   * Sets the single listener for an event. This is a method rather than a property, because V8 allocates a function
   * assigned as `a.b = () => c` in the old generation. The function would then keep the whole call in memory until a
   * full garbage collection.
   */
  on(event: ResponseEvent, listener: () => void): void {
    if (event === 'close') this.#onClose = listener;
    else this.#onDrain = listener;
  }

  /** Invokes the listener of an event. Called by the connection. */
  notify(event: ResponseEvent): void {
    (event === 'close' ? this.#onClose : this.#onDrain)?.();
  }

  /** Sends an informational response, if the client supports them and the final response has not started. */
  inform(status: number, fields: Fields): void {
    const { socket } = this.#sink;
    if (socket.writable && !this.#hasBegun && !this.#request.isHttp10)
      writeInBatch(socket, `${toHeadLines(status, fields)}\r\n`);
  }

  /**
   * Sets the head, which is sent with the first write. Call this once. `fields` must have no framing or connection
   * headers, except a correct content-length.
   */
  begin(status: number, fields: Fields, reason?: string): void {
    const { socket, idleMs } = this.#sink;
    this.#hasBegun = true;
    this.#hasBody = hasResponseBody(this.#request.method, status);
    const lacksLength = this.#hasBody && fieldValue(fields, 'content-length') === undefined;
    const isChunked = lacksLength && !this.#request.isHttp10;
    if ((lacksLength && !isChunked) || !isSkippable(this.#requestBody)) this.keepsAlive = false;
    let head = toHeadLines(status, fields, reason);
    if (fieldValue(fields, 'date') === undefined) head += dateLine();
    head += this.keepsAlive
      ? `connection: keep-alive\r\nkeep-alive: timeout=${Math.floor(idleMs / 1_000)}\r\n`
      : 'connection: close\r\n';
    head += isChunked ? 'transfer-encoding: chunked\r\n\r\n' : '\r\n';
    this.#writer = new MessageWriter(socket, head, isChunked);
  }

  /** Sends the head in this turn of the event loop, together with any body that is written immediately afterwards. */
  flushHead(): void {
    process.nextTick(() => this.write(NO_BYTES));
  }

  write(data: Buffer): void {
    if (this.#sink.socket.writable) this.#writer?.write(this.#hasBody ? data : NO_BYTES);
  }

  /** Writes the last piece of the body. */
  end(data: Buffer, trailers = NO_FIELDS): void {
    const sink = this.#sink;
    if (sink.socket.writable)
      this.#writer?.end(this.#hasBody ? data : NO_BYTES, trailers, () => sink.onWritten());
    this.#writer = undefined;
  }

  /** Destroys the response and its connection. */
  destroy(): void {
    flushAndDestroy(this.#sink.socket);
  }
}

/** The status line and the fields, without the empty line. */
export function toHeadLines(status: number, fields: Fields, reason = STATUS_CODES[status] ?? ''): string {
  return `HTTP/1.1 ${status} ${reason}\r\n${toFieldLines(fields)}`;
}

/**
 * Whether the rest of the request body can be skipped to reach the next request. It must be short, and the client must
 * already be sending it.
 */
function isSkippable({ isComplete, isWithheld, framing }: IncomingBody): boolean {
  return isComplete || (!isWithheld && framing !== 'chunked' && framing <= READ_AHEAD_BYTES);
}

let lastDate = { second: 0, line: '' };

/** Every response needs a Date header (RFC 9110, 6.6.1). */
function dateLine(): string {
  const second = Math.floor(Date.now() / 1_000);
  if (second !== lastDate.second) lastDate = { second, line: `date: ${new Date().toUTCString()}\r\n` };
  return lastDate.line;
}
