// Passes a request to a handler in the same process, without a socket.

import type { OutgoingRequest, ResponseHandler, Transfer } from './dispatcher.ts';
import { type Fields, NO_FIELDS } from './fields.ts';
import { IncomingBody } from './incoming-body.ts';
import type { RequestHandler, ResponseWriter } from './request-handler.ts';
import { TransferError } from './transfer-error.ts';

/** A request with its body in memory. */
type LocalRequest = OutgoingRequest & { readonly body: Buffer };

/** Sends a request to one sidecar, and passes on its response without backpressure. Failures go to `handler.onError`. */
export type SendWholeRequest = (request: LocalRequest, handler: ResponseHandler) => Pick<Transfer, 'abort'>;

/**
 * One request on a connection of its own. To the server it is the response, and to the client the transfer. Aborting it
 * is the same as closing a socket.
 */
export class LocalTransfer implements ResponseWriter {
  keepsAlive = true;
  hasBegun = false;
  readonly isBehind = false;
  readonly #connection: { readonly id: number; isOpen: boolean };
  readonly #handler: ResponseHandler;
  #onClose: (() => void) | undefined;

  /** `id` must differ from the id of every other connection of the server. */
  constructor(id: number, handler: ResponseHandler) {
    this.#connection = { id, isOpen: true };
    this.#handler = handler;
  }

  /** Serves the request. Call it once. The request's timeouts do not apply, because the server cannot be unreachable. */
  send({ method, target, fields, body }: LocalRequest, server: Pick<RequestHandler, 'onRequest'>): this {
    const request = {
      method,
      target,
      fields: ['host', 'localhost', ...fields],
      framing: body.length,
      isHttp10: false,
      keepsAlive: true,
      upgrade: undefined,
      expectation: undefined,
    };
    this.#handler.onSent();
    server.onRequest({ request, body: IncomingBody.of(body), response: this, connection: this.#connection });
    return this;
  }

  on(event: 'close' | 'drain', listener: () => void): void {
    if (event === 'close') this.#onClose = listener;
  }

  inform(): void {}

  flushHead(): void {}

  begin(status: number, fields: Fields, reason = ''): void {
    this.hasBegun = true;
    if (this.#connection.isOpen) this.#handler.onHead({ status, reason, fields });
  }

  write(data: Buffer): void {
    if (this.#connection.isOpen && data.length > 0) this.#handler.onData(data);
  }

  end(data: Buffer, trailers = NO_FIELDS): void {
    if (this.#close()) this.#handler.onEnd(data, trailers);
  }

  destroy(): void {
    if (this.#close()) this.#handler.onError(new TransferError('CONNECTION_CLOSED'));
  }

  abort(): void {
    this.#close();
  }

  /** Returns false if the connection was closed already. */
  #close(): boolean {
    if (!this.#connection.isOpen) return false;
    this.#connection.isOpen = false;
    // A response never closes inside one of its own methods.
    queueMicrotask(() => this.#onClose?.());
    return true;
  }
}
