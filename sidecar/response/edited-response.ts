// A response whose MCP messages are edited on their way to the caller.

import { type Fields, fieldValue } from '../http1/fields.ts';
import type { ResponseHead } from '../http1/head.ts';
import type { ResponseWriter } from '../http1/request-handler.ts';
import { toCoding } from '../protocol/content-encoding.ts';
import { type MessageEdit, MessageStream } from './message-stream.ts';

/**
 * Errors, the sidecar's own denials, compressed bodies and messages over `maxBytes` pass unchanged. Field names are in
 * lower case.
 */
export class EditedResponse implements ResponseWriter {
  readonly #response: ResponseWriter;
  readonly #edit: MessageEdit;
  readonly #maxBytes: number;
  #stream: MessageStream | undefined;
  /** The head of a JSON body waits until its length is known. */
  #head: (Omit<ResponseHead, 'reason'> & { readonly reason: string | undefined }) | undefined;

  constructor(response: ResponseWriter, edit: MessageEdit, maxBytes: number) {
    this.#response = response;
    this.#edit = edit;
    this.#maxBytes = maxBytes;
  }

  get keepsAlive(): boolean {
    return this.#response.keepsAlive;
  }

  set keepsAlive(keepsAlive: boolean) {
    this.#response.keepsAlive = keepsAlive;
  }

  get hasBegun(): boolean {
    return this.#head !== undefined || this.#response.hasBegun;
  }

  get isBehind(): boolean {
    return this.#response.isBehind;
  }

  begin(status: number, fields: Fields, reason?: string): void {
    const isOurs = fieldValue(fields, 'flyball-origin') === 'flyball';
    if (status !== 200 || isOurs || toCoding(fieldValue(fields, 'content-encoding') ?? '') !== 'identity') {
      this.#response.begin(status, fields, reason);
      return;
    }
    const isEvents = /^text\/event-stream/i.test(fieldValue(fields, 'content-type') ?? '');
    this.#stream = new MessageStream(isEvents ? 'events' : 'json', this.#edit, this.#maxBytes);
    if (isEvents)
      this.#response.begin(
        status,
        fields.filter((_, at) => !isOfLength(fields, at)),
        reason,
      );
    else this.#head = { status, fields, reason };
  }

  write(data: Buffer): void {
    const out = this.#stream?.push(data) ?? data;
    if (out.length === 0) return;
    this.#sendHead(undefined);
    this.#response.write(out);
  }

  end(data: Buffer, trailers?: Fields): void {
    const stream = this.#stream;
    const out = stream === undefined ? data : Buffer.concat([stream.push(data), stream.flush()]);
    this.#sendHead(String(out.length));
    this.#response.end(out, trailers);
  }

  /** Sends the delayed head. `length` replaces the declared content-length. */
  #sendHead(length: string | undefined): void {
    if (this.#head === undefined) return;
    const { status, fields, reason } = this.#head;
    this.#head = undefined;
    const sent = fields.map((text, at) => (at % 2 === 1 && isOfLength(fields, at) ? (length ?? text) : text));
    this.#response.begin(status, sent, reason);
  }

  on(...listening: Parameters<ResponseWriter['on']>): void {
    this.#response.on(...listening);
  }

  inform(status: number, fields: Fields): void {
    this.#response.inform(status, fields);
  }

  flushHead(): void {
    this.#response.flushHead();
  }

  destroy(): void {
    this.#response.destroy();
  }
}

function isOfLength(fields: Fields, at: number): boolean {
  return fields[at - (at % 2)] === 'content-length';
}
