// Finds JSON-RPC failures in the body of a response with a successful status. The response is never delayed or modified.

import { type Coding, decodeResponse, toCoding } from '../../protocol/content-encoding.ts';
import { mayBeJson } from '../../protocol/http/json-body.ts';
import { mapsOf, parseJson } from '../../protocol/json/json.ts';
import { isEventStream, MessageStream } from '../../protocol/response/edited-response.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';
import { isServerFailure } from './rpc-failure.ts';

/** Errors are short, so a longer message or compressed body is not buffered. */
const MAX_BYTES = 16_384;

/** Reads one response, which is a JSON body or an event stream. */
export class RpcFailureReader {
  readonly #coding: Coding;
  readonly #onFailure: () => void;
  readonly #events: MessageStream | undefined;
  /** The body so far, because JSON and compressed events are read at the end. Undefined once it is too long. */
  #body: Buffer | undefined = NO_BYTES;

  /** `fields` are the response's headers. `onFailure` is called for each message or batch that has a failure. */
  constructor(fields: Fields, onFailure: () => void) {
    this.#coding = toCoding(fieldValue(fields, 'content-encoding') ?? '');
    this.#onFailure = onFailure;
    const read = (message: Buffer): Buffer => {
      this.#read(message);
      return message;
    };
    this.#events = isEventStream(fields) ? new MessageStream('events', read, MAX_BYTES) : undefined;
  }

  /** Consumes the next chunk of the body. */
  push(data: Buffer): void {
    if (this.#coding === 'identity') this.#events?.push(data);
    if (this.#body !== undefined)
      this.#body =
        this.#body.length + data.length > MAX_BYTES ? undefined : Buffer.concat([this.#body, data]);
  }

  /** Call once, when the body is complete. */
  end(): void {
    const body = this.#body && decodeResponse(this.#coding, this.#body, MAX_BYTES);
    if (body === undefined) return;
    // The errors of a stdio server arrive as plain JSON under the content type of an event stream.
    if (mayBeJson(body)) this.#read(body);
    else if (this.#coding !== 'identity') this.#events?.push(body);
  }

  #read(message: Buffer): void {
    if (!message.includes('"error"') && !message.includes('"isError"')) return;
    const responses = mapsOf([parseJson(message)].flat()).filter(({ jsonrpc }) => jsonrpc === '2.0');
    if (responses.some(isServerFailure)) this.#onFailure();
  }
}
