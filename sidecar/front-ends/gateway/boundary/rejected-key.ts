// Recognizes an upstream's refusal of the gateway's key. Passed on, it would tell the caller that its own token is wrong.

import { SharedResponse } from '../../../protocol/response/shared-response.ts';
import { type Fields, fieldValue } from '../../../transport/http1/fields.ts';
import type { ResponseWriter } from '../../../transport/http1/request-handler.ts';
import { type KeyRefusal, refusalOf } from './key-refusal.ts';

const SUSPECT_STATUSES = [400, 401, 403];
const MAX_ERROR_BYTES = 16 * 1_024;

type HeldError = { readonly status: number; readonly fields: Fields; readonly reason?: string; body: Buffer };

/** Forwards a response, unless it refuses the key. Then nothing is written, and `onRejected` must respond instead. */
export class KeyCheckedResponse extends SharedResponse {
  readonly #onRejected: (refusal: KeyRefusal) => void;
  #held: HeldError | undefined;

  constructor(inner: ResponseWriter, onRejected: (refusal: KeyRefusal) => void) {
    super(inner);
    this.#onRejected = onRejected;
  }

  override get hasBegun(): boolean {
    return this.#held !== undefined || super.hasBegun;
  }

  override begin(status: number, fields: Fields, reason?: string): void {
    const isSuspect = SUSPECT_STATUSES.includes(status) && fieldValue(fields, 'flyball-origin') !== 'flyball';
    if (isSuspect)
      this.#held = { status, fields, ...(reason !== undefined && { reason }), body: Buffer.alloc(0) };
    else super.begin(status, fields, reason);
  }

  override write(data: Buffer): void {
    const held = this.#held;
    if (held === undefined) super.write(data);
    else if (held.body.length <= MAX_ERROR_BYTES) {
      held.body = Buffer.concat([held.body, data]);
      if (held.body.length > MAX_ERROR_BYTES && held.status !== 401) super.write(this.#release(held));
    }
  }

  override end(data: Buffer, trailers?: Fields): void {
    const held = this.#held;
    if (held === undefined) {
      super.end(data, trailers);
      return;
    }
    held.body = Buffer.concat([held.body, data]);
    const refusal = refusalOf(held.status, held.fields, held.body.toString('latin1', 0, MAX_ERROR_BYTES));
    if (refusal === undefined) super.end(this.#release(held), trailers);
    else this.#onRejected(refusal);
  }

  /** Sends the head of an error that is not about the key, and returns its body so far. */
  #release({ status, fields, reason, body }: HeldError): Buffer {
    this.#held = undefined;
    super.begin(status, fields, reason);
    return body;
  }
}
