// In a task Flyball is the MCP server's client, and handles its event stream as a client must (Streamable HTTP,
// revision 2025-11-25). It resumes a stream that ends before the result, replies to the server's requests, and closes a
// stream that stays open.

import { NO_BYTES } from '../http1/body-piece.ts';
import { type Fields, withoutFields } from '../http1/fields.ts';
import type { RequestHead } from '../http1/head.ts';
import type { ResponseWriter } from '../http1/request-handler.ts';
import type { BufferedResponse } from '../tasks/buffered-response.ts';
import type { SendRequest } from '../tasks/task-request.ts';
import { EventCursor, isEventStream } from './event-cursor.ts';
import type { McpId } from './message.ts';

/** The call whose response may have to be resumed. */
export type ResumableCall = { readonly id: McpId; readonly head: RequestHead; readonly send: SendRequest };

/** How long a server has to end the stream after its result. If it does, the connection can be reused. */
const LINGER_MS = 500;

const MIN_RETRY_MS = 100;

/** The most replies to server requests. It is bounded because each reply is an HTTP request. */
const MAX_REPLIES = 1_000;

const NO_CLIENT = { code: -32_601, message: 'the tool runs as a task, which cannot ask its client' };

/** Ends an event that was cut off. */
const EVENT_END = Buffer.from('\n\n');

/** Takes the response to a call and then each response that resumes it. `kept` receives them as one response. */
export class ResumableResponse implements ResponseWriter {
  keepsAlive = true;
  hasBegun = false;
  readonly #call: ResumableCall;
  readonly #kept: BufferedResponse;
  /** Undefined unless the response is a stream of events. */
  #cursor: EventCursor | undefined;
  #onClose: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #replies = 0;

  constructor(call: ResumableCall, kept: BufferedResponse) {
    this.#call = call;
    this.#kept = kept;
    kept.on('close', () => {
      clearTimeout(this.#timer);
      this.#close();
    });
  }

  get isBehind(): boolean {
    return this.#kept.isBehind;
  }

  on(event: 'close' | 'drain', listener: () => void): void {
    if (event === 'close') this.#onClose = listener;
    else this.#kept.on(event, listener);
  }

  inform(): void {}

  flushHead(): void {}

  begin(status: number, fields: Fields, reason?: string): void {
    const isEvents = status === 200 && isEventStream(fields);
    this.hasBegun = true;
    if (this.#kept.hasBegun) {
      if (!isEvents) this.#kept.destroy();
      return;
    }
    if (isEvents) this.#cursor = new EventCursor(this.#call.id, (id, method) => this.#reply(id, method));
    this.#kept.begin(status, isEvents ? withoutFields(fields, ['content-length']) : fields, reason);
  }

  write(data: Buffer): void {
    this.#kept.write(data);
    if (this.#cursor?.hasResult !== false || !this.#kept.isKeeping) return;
    if (this.#cursor.advance(this.#kept.body))
      this.#timer = setTimeout(() => this.#kept.end(NO_BYTES), LINGER_MS);
  }

  end(data: Buffer, trailers?: Fields): void {
    this.write(data);
    if (!this.#resume()) this.#kept.end(NO_BYTES, trailers);
  }

  destroy(): void {
    if (this.#cursor?.hasResult) this.#kept.end(NO_BYTES);
    else if (!this.#resume()) this.#kept.destroy();
  }

  /** Schedules a request for the rest of the stream. Returns false if the stream cannot or need not be resumed. */
  #resume(): boolean {
    const cursor = this.#cursor;
    if (cursor === undefined || cursor.hasResult || cursor.lastId === '' || !this.#kept.isKeeping)
      return false;
    const { head, send } = this.#call;
    const fields = [...withoutFields(head.fields, ['content-type']), 'last-event-id', cursor.lastId];
    this.#kept.write(EVENT_END);
    cursor.skip(this.#kept.body);
    queueMicrotask(() => this.#close());
    clearTimeout(this.#timer);
    this.#timer = setTimeout(
      () => {
        this.hasBegun = false;
        send({ ...head, method: 'GET', fields }, NO_BYTES, this);
      },
      Math.max(cursor.retryMs, MIN_RETRY_MS),
    );
    return true;
  }

  #reply(id: McpId, method: string): void {
    if (++this.#replies > MAX_REPLIES) return;
    const reply = { jsonrpc: '2.0', id, ...(method === 'ping' ? { result: {} } : { error: NO_CLIENT }) };
    this.#call.send(this.#call.head, Buffer.from(JSON.stringify(reply)));
  }

  #close(): void {
    const onClose = this.#onClose;
    this.#onClose = undefined;
    onClose?.();
  }
}
