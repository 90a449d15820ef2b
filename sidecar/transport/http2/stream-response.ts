// The response on one HTTP/2 stream.

import type { OutgoingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { type Fields, NO_FIELDS } from '../http1/fields.ts';
import type { ResponseWriter, WholeResponse } from '../http1/request-handler.ts';

/** HTTP/2 forbids connection-specific headers (RFC 9113, 8.2.2). */
const CONNECTION_HEADERS =
  /^(?:connection|upgrade|keep-alive|proxy-connection|te|transfer-encoding|http2-settings)$/;

/** Discards the rest of the request. Returns true if more data is expected and is known to be finite. */
type DropRequest = () => boolean;

/** Writes the response on one HTTP/2 stream. After the client has reset the stream, all writes are dropped. */
export class StreamResponse implements ResponseWriter {
  /** Has no effect: no other request depends on this stream. */
  keepsAlive = true;
  hasBegun = false;
  readonly #stream: ServerHttp2Stream;
  readonly #listeners = new Map<'close' | 'drain', () => void>();
  readonly #dropRequest: DropRequest;
  #unsentHead: OutgoingHttpHeaders | undefined;
  #trailers = NO_FIELDS;

  constructor(stream: ServerHttp2Stream, dropRequest: DropRequest) {
    this.#stream = stream;
    this.#dropRequest = dropRequest;
    stream.on('drain', () => this.#listeners.get('drain')?.());
    stream.once('close', () => this.#listeners.get('close')?.());
    stream.once('wantTrailers', () => {
      this.#attempt(() => stream.sendTrailers(toHeaders(this.#trailers)));
      // After an early response, the rest of the request is not needed. Trailers are sent in the next turn.
      if (!stream.state.remoteClose) setImmediate(() => stream.close());
    });
  }

  get isBehind(): boolean {
    return this.#stream.writableNeedDrain;
  }

  on(event: 'close' | 'drain', listener: () => void): void {
    this.#listeners.set(event, listener);
  }

  inform(status: number, fields: Fields): void {
    if (!this.hasBegun)
      this.#attempt(() => this.#stream.additionalHeaders({ ...toHeaders(fields), ':status': status }));
  }

  begin(status: number, fields: Fields): void {
    if (this.hasBegun) return;
    this.hasBegun = true;
    this.#unsentHead = { ...toHeaders(fields), ':status': status };
  }

  flushHead(): void {
    const head = this.#unsentHead;
    this.#unsentHead = undefined;
    if (head !== undefined) this.#attempt(() => this.#stream.respond(head, { waitForTrailers: true }));
  }

  write(data: Buffer): void {
    this.flushHead();
    if (this.#stream.writable && data.length > 0) this.#stream.write(data);
  }

  end(data: Buffer, trailers = NO_FIELDS): void {
    this.#trailers = trailers;
    // Wait for the request to end first. Node's client hangs if the stream is reset while it is sending. It also
    // accepts no response headers while it has more than 10 MB left to send.
    if (this.#dropRequest()) this.#stream.once('end', () => this.#finish(data));
    else this.#finish(data);
  }

  /** Resets the stream with an error, so that the client does not mistake a partial response for a complete one. */
  destroy(): void {
    this.#stream.destroy(new Error('the response is incomplete'));
  }

  /**
   * Ends the stream of a request that cannot be read. Sends this error response, unless another response has already
   * begun.
   */
  fail({ status, fields, body }: WholeResponse): void {
    if (this.hasBegun) {
      this.destroy();
      return;
    }
    this.begin(status, fields);
    this.#dropRequest();
    this.#finish(body);
  }

  #finish(data: Buffer): void {
    this.flushHead();
    if (this.#stream.writable) this.#stream.end(data);
  }

  /**
   * Runs `send`, and destroys the response if it throws. Node throws for a closed stream, and for a status or header
   * that HTTP/2 does not allow.
   */
  #attempt(send: () => void): void {
    try {
      send();
    } catch {
      this.destroy();
    }
  }
}

/** Converts fields to Node's header object. Repeated fields are joined, because Node accepts many headers only once. */
function toHeaders(fields: Fields): OutgoingHttpHeaders {
  const values = new Map<string, string[]>();
  for (let at = 0; at + 1 < fields.length; at += 2) {
    const name = fields[at]?.toLowerCase() ?? '';
    const all = values.get(name) ?? [];
    all.push(fields[at + 1] ?? '');
    if (!CONNECTION_HEADERS.test(name)) values.set(name, all);
  }
  return Object.fromEntries(
    Array.from(values, ([name, all]) => [name, name === 'set-cookie' ? all : all.join(', ')]),
  );
}
