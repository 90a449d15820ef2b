// Decompresses the response of a server that ignores `accept-encoding: identity`, so that a key in it can be masked.

import type { Transform } from 'node:stream';
import { type Coding, createResponseDecoder, toCoding } from '../protocol/content-encoding.ts';
import { NO_BYTES } from '../transport/http1/body-piece.ts';
import type {
  Dispatcher,
  OutgoingRequest,
  ResponseHandler,
  Switched,
  Transfer,
} from '../transport/http1/dispatcher.ts';
import { type Fields, fieldValue, withoutFields } from '../transport/http1/fields.ts';
import type { ResponseHead } from '../transport/http1/head.ts';
import { TransferError } from '../transport/http1/transfer-error.ts';

/** One request, whose handler gets the response without any supported coding. Pausing it also pauses the decoder. */
export class DecompressingTransfer implements Transfer, ResponseHandler {
  readonly #handler: ResponseHandler;
  readonly #inner: Transfer;
  #coding: Coding = 'identity';
  #decoder: Transform | undefined;
  #isPaused = false;

  /** Sends the request. */
  constructor(dispatcher: Dispatcher, request: OutgoingRequest, handler: ResponseHandler) {
    this.#handler = handler;
    this.#inner = dispatcher.dispatch(request, this);
  }

  get isFlushed(): boolean {
    return this.#inner.isFlushed === true;
  }

  pause(): void {
    this.#isPaused = true;
    this.#decoder?.pause();
    this.#inner.pause();
  }

  resume(): void {
    this.#isPaused = false;
    if (!this.#decoder?.resume().writableNeedDrain) this.#inner.resume();
  }

  abort(): void {
    this.#discard();
    this.#inner.abort();
  }

  onSent(): void {
    this.#handler.onSent();
  }

  onHead(head: ResponseHead): void {
    const codings = fieldValue(head.fields, 'content-encoding') ?? '';
    // A client could undo several codings, and then read the key. MaskedResponse drops such a body of an error.
    if (codings.includes(',') && head.status < 300) throw new TransferError('MALFORMED_RESPONSE');
    const coding = toCoding(codings);
    this.#coding = coding === 'unknown' ? 'identity' : coding;
    if (this.#coding === 'identity') this.#handler.onHead(head);
    else
      this.#handler.onHead({
        ...head,
        fields: withoutFields(head.fields, ['content-encoding', 'content-length']),
      });
  }

  onData(data: Buffer): void {
    const decoder = this.#decoderFor(data);
    if (decoder === undefined) this.#handler.onData(data);
    else if (!decoder.write(data)) this.#inner.pause();
  }

  onEnd(data: Buffer, trailers: Fields): void {
    const decoder = this.#decoderFor(data);
    if (decoder === undefined) this.#handler.onEnd(data, trailers);
    else decoder.on('end', () => this.#deliver(() => this.#handler.onEnd(NO_BYTES, trailers))).end(data);
  }

  onError(error: unknown): void {
    this.#discard();
    this.#handler.onError(error);
  }

  onSwitched(switched: Switched): void {
    this.#handler.onSwitched?.(switched);
  }

  #decoderFor(first: Buffer): Transform | undefined {
    this.#decoder ??= createResponseDecoder(this.#coding, first)
      ?.on('data', (data: Buffer) => this.#deliver(() => this.#handler.onData(data)))
      .on('drain', () => this.#isPaused || this.#inner.resume())
      .on('error', () => this.#fail(new TransferError('MALFORMED_RESPONSE')));
    return this.#isPaused ? this.#decoder?.pause() : this.#decoder;
  }

  /** The decoder emits outside the dispatcher, which would otherwise catch what the handler throws. */
  #deliver(event: () => void): void {
    try {
      event();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    this.#inner.abort();
    this.onError(error);
  }

  #discard(): void {
    this.#decoder?.removeAllListeners('data').removeAllListeners('end').destroy();
  }
}
