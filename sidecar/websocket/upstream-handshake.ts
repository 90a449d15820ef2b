// Asks an upstream to open a WebSocket, through the dispatcher that has its CAs, its proxy and its key.

import { toUpstreamRequest } from '../http-proxy/upstream-request.ts';
import { NO_BYTES } from '../http1/body-piece.ts';
import type { ResponseHandler, Switched, Transfer } from '../http1/dispatcher.ts';
import { withoutFields } from '../http1/fields.ts';
import type { ResponseHead } from '../http1/head.ts';
import { TransferError } from '../http1/transfer-error.ts';
import type { Handshake } from './proxied-socket.ts';

/** The most bytes of an error response that are passed on. */
const MAX_REFUSAL_BYTES = 64 * 1_024;

export type HandshakeResult =
  | { readonly kind: 'switched'; readonly switched: Switched }
  | { readonly kind: 'refused'; readonly head: ResponseHead; readonly body: Buffer }
  | { readonly kind: 'failed'; readonly error: unknown; readonly wasSent: boolean };

export class UpstreamHandshake implements ResponseHandler {
  readonly #done: (result: HandshakeResult) => void;
  readonly #timer: NodeJS.Timeout;
  readonly #transfer: Transfer;
  #wasSent = false;
  #head: ResponseHead | undefined;
  #body: Buffer = NO_BYTES;

  /** Calls `done` once, within `timeoutMs`, unless it is aborted. The agent's own handshake key is sent. */
  constructor({ request, caller }: Handshake, timeoutMs: number, done: (result: HandshakeResult) => void) {
    const { messages, upstream, target } = request;
    // The sidecar reads every message, so it negotiates no compression.
    const forwarded = withoutFields(caller.headers.forwarded, ['sec-websocket-extensions']);
    const sent = { headers: { ...caller.headers, forwarded }, body: NO_BYTES, splices: [] };
    const outgoing = toUpstreamRequest(messages, upstream, target, { ...sent, idleTimeoutMs: 2 * timeoutMs });
    this.#done = done;
    this.#timer = setTimeout(() => this.onError(new TransferError('RESPONSE_TIMEOUT')), timeoutMs);
    this.#transfer = upstream.dispatcher.dispatch({ ...outgoing, upgrade: 'websocket' }, this);
  }

  abort(): void {
    clearTimeout(this.#timer);
    this.#transfer.abort();
  }

  onSent(): void {
    this.#wasSent = true;
  }

  onSwitched(switched: Switched): void {
    clearTimeout(this.#timer);
    this.#done({ kind: 'switched', switched });
  }

  onHead(head: ResponseHead): void {
    this.#head = head;
  }

  onData(data: Buffer): void {
    this.#body = Buffer.concat([this.#body, data]);
    if (this.#body.length <= MAX_REFUSAL_BYTES) return;
    this.abort();
    this.#body = NO_BYTES;
    this.onEnd(NO_BYTES);
  }

  onEnd(data: Buffer): void {
    clearTimeout(this.#timer);
    const head = this.#head;
    if (head !== undefined) this.#done({ kind: 'refused', head, body: Buffer.concat([this.#body, data]) });
  }

  onError(error: unknown): void {
    clearTimeout(this.#timer);
    // Deferred, because a dispatcher may fail before it has returned the transfer.
    queueMicrotask(() => this.#transfer.abort());
    this.#done({ kind: 'failed', error, wasSent: this.#wasSent });
  }
}
