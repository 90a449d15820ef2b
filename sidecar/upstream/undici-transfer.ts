// Adapts one undici request to the `Transfer` interface.

import { type Duplex, Readable } from 'node:stream';
import type { Dispatcher as Undici } from 'undici';
import { NO_BYTES } from '../transport/http1/body-piece.ts';
import type { OutgoingRequest, ResponseHandler, Transfer } from '../transport/http1/dispatcher.ts';
import type { Fields } from '../transport/http1/fields.ts';
import { IncomingBody } from '../transport/http1/incoming-body.ts';

type Controller = Undici.DispatchController;
type Headers = Record<string, string | string[] | undefined>;

export class UndiciTransfer implements Transfer, Undici.DispatchHandler {
  /** Cleared when the transfer ends. */
  #handler: ResponseHandler | undefined;
  #controller: Controller | undefined;

  constructor(handler: ResponseHandler) {
    this.#handler = handler;
  }

  /** Sends the request, unless it was aborted. */
  start(agent: Undici, origin: string, request: OutgoingRequest): void {
    if (this.#handler === undefined) return;
    const {
      method,
      target: path,
      fields,
      body,
      headMs: headersTimeout,
      idleTimeoutMs: bodyTimeout,
    } = request;
    const isStreamed = body instanceof IncomingBody;
    const headers = [...fields];
    if (isStreamed && body.framing !== 'chunked') headers.push('content-length', String(body.framing));
    if (Array.isArray(body))
      headers.push('content-length', String(body.reduce((sum, { length }) => sum + length, 0)));
    const sent = isStreamed ? this.#toStream(body) : Array.isArray(body) ? toDraining([...body]) : body;
    // Over HTTP/2, a WebSocket uses a different handshake (RFC 8441), and the client could not verify its response.
    const switching = request.upgrade && { upgrade: request.upgrade, allowH2: false };
    const options = { origin, method, path, headers, body: sent, headersTimeout, bodyTimeout };
    agent.dispatch({ ...options, ...switching }, this);
  }

  pause(): void {
    this.#controller?.pause();
  }

  resume(): void {
    this.#controller?.resume();
  }

  abort(): void {
    this.#handler = undefined;
    this.#controller?.abort(new Error('the transfer was aborted'));
  }

  onRequestStart(controller: Controller): void {
    this.#controller = controller;
    if (this.#handler === undefined) this.abort();
    else this.#handler.onSent();
  }

  onRequestUpgrade(_controller: Controller, _status: number, headers: Headers, stream: Duplex): void {
    const handler = this.#handler;
    this.#controller = undefined;
    this.#handler = undefined;
    if (handler?.onSwitched === undefined) stream.destroy();
    else handler.onSwitched({ fields: toFields(headers), stream });
  }

  onResponseStart(_controller: Controller, status: number, headers: Headers, statusText = ''): void {
    // undici decodes the reason as UTF-8, and lets control characters pass.
    const reason = Buffer.from(statusText.replace(/\p{Cc}/gu, ' ')).toString('latin1');
    this.#handler?.onHead({ status, reason, fields: toFields(headers) });
  }

  onResponseData(_controller: Controller, data: Buffer): void {
    this.#handler?.onData(data);
  }

  onResponseEnd(_controller: Controller, trailers: Headers): void {
    this.#controller = undefined;
    this.#handler?.onEnd(NO_BYTES, toFields(trailers));
    this.#handler = undefined;
  }

  onResponseError(_controller: Controller | undefined, error: unknown): void {
    this.#controller = undefined;
    this.#handler?.onError(error);
    this.#handler = undefined;
  }

  #toStream(body: IncomingBody): Readable {
    const pass = (): void => {
      if (body.waitingBytes === 0 && !body.isComplete) return;
      body.unwatch();
      stream.push(body.waitingBytes > 0 ? body.take() : null);
    };
    const stream = new Readable({
      read: () => {
        // Once the transfer has ended, the client connection consumes the rest of the body.
        if (this.#handler !== undefined) body.watch(pass);
      },
    });
    // undici destroys the stream with the transfer's error, sometimes after removing its own error listener. Without
    // this listener, the unhandled error would crash the process.
    return stream.on('error', () => undefined);
  }
}

function toFields(headers: Headers): Fields {
  return Object.entries(headers).flatMap(([name, values = []]) =>
    [values].flat().flatMap((value) => [name, value]),
  );
}

/** undici retains a request until its response ends, so this stream releases each part once it is sent. */
function toDraining(parts: Buffer[]): Readable {
  return new Readable({
    objectMode: true,
    read() {
      this.push(parts.shift() ?? null);
    },
  });
}
