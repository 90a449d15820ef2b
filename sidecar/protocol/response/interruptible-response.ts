// A response that the sidecar can end before the upstream does, with an error that the client can parse.

import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';
import type { ResponseWriter } from '../../transport/http1/request-handler.ts';
import { toExceptionFrame } from '../bedrock/denial-response.ts';
import { EVENT_STREAM_TYPE } from '../bedrock/event-stream/frame.ts';
import { FrameCursor } from '../bedrock/event-stream/frame-cursor.ts';
import { toCoding } from '../content-encoding.ts';
import { BETWEEN_EVENTS, insertionPoints, tailAfter } from '../event-ends.ts';
import type { HttpResponse } from '../protocol.ts';
import { isStreamType } from '../stream-type.ts';
import { sendResponse } from './send-response.ts';

/** A stream with one event on each line. */
const JSON_LINES = /^application\/x-ndjson/i;

/** How long to wait for the rest of a partly sent event. */
const REST_OF_EVENT_MS = 250;

/**
 * What the client receives when it is interrupted. It gets `response` if no response has started, and otherwise `event`
 * as the last server-sent event.
 */
export type Interruption = { readonly response: HttpResponse; readonly event: string };

type Closing = { readonly event: Buffer; readonly timer: Timer; ended(): void };

/** Forwards a response unchanged until `interrupt` is called. Header names are in lower case. */
export class InterruptibleResponse implements ResponseWriter {
  readonly #clock: Clock;
  readonly #out: ResponseWriter;
  /** The response headers; undefined until the response starts. */
  #fields: Fields | undefined;
  /** The last bytes that were written. */
  #tail = BETWEEN_EVENTS;
  /** Tracks frame boundaries; set only for an Amazon binary event stream. */
  #frames: FrameCursor | undefined;
  #closing: Closing | undefined;
  #isOver = false;

  constructor(out: ResponseWriter, clock: Clock) {
    this.#clock = clock;
    this.#out = out;
  }

  get keepsAlive(): boolean {
    return this.#out.keepsAlive;
  }

  set keepsAlive(keepsAlive: boolean) {
    this.#out.keepsAlive = keepsAlive;
  }

  get hasBegun(): boolean {
    return this.#out.hasBegun;
  }

  get isBehind(): boolean {
    return this.#out.isBehind;
  }

  /** True if the response has not ended and is not being interrupted. */
  get isOpen(): boolean {
    return !this.#isOver && this.#closing === undefined;
  }

  /**
   * Ends an open response. Sends `response` if nothing has been sent yet. In an event stream, sends `event` after the
   * current event. Otherwise, or if the current event does not end in time, destroys the response. Calls `ended` once,
   * never from within a write.
   */
  interrupt({ response, event }: Interruption, ended: () => void): void {
    if (this.#fields !== undefined && isEventStream(this.#fields)) {
      const timer = this.#clock.after(REST_OF_EVENT_MS, () => this.destroy());
      const last = this.#frames === undefined ? Buffer.from(event) : toExceptionFrame(response);
      this.#closing = { event: last, timer, ended };
      this.#closeAfterEvent(Buffer.alloc(0));
      return;
    }
    this.#isOver = true;
    if (this.#fields === undefined) sendResponse(this.#out, response);
    else this.#out.destroy();
    ended();
  }

  begin(status: number, fields: Fields, reason?: string): void {
    if (this.#isOver) return;
    this.#fields = fields;
    if (fieldValue(fields, 'content-type') === EVENT_STREAM_TYPE) this.#frames = new FrameCursor();
    this.#out.begin(status, fields, reason);
  }

  write(data: Buffer): void {
    if (this.#isOver) return;
    if (this.#closing !== undefined) {
      this.#closeAfterEvent(data);
      return;
    }
    if (this.#frames === undefined) this.#tail = tailAfter(this.#tail, data);
    else this.#frames.pass(data);
    this.#out.write(data);
  }

  end(data: Buffer, trailers?: Fields): void {
    if (this.#closing !== undefined) {
      this.write(data);
      if (!this.#isOver) this.destroy();
    } else if (!this.#isOver) {
      this.#isOver = true;
      this.#out.end(data, trailers);
    }
  }

  destroy(): void {
    this.#out.destroy();
    this.#finish();
  }

  on(...listening: Parameters<ResponseWriter['on']>): void {
    this.#out.on(...listening);
  }

  inform(status: number, fields: Fields): void {
    this.#out.inform(status, fields);
  }

  flushHead(): void {
    this.#out.flushHead();
  }

  /** Writes the bytes that belong to the current event. When that event is complete, ends with the error event. */
  #closeAfterEvent(data: Buffer): void {
    const end = this.#endOfEvent(data);
    const rest = end < 0 ? data : data.subarray(0, end);
    if (rest.length > 0) this.#out.write(rest);
    if (end < 0) return;
    // Send the error as a separate chunk, because Google's JavaScript client does not detect it otherwise.
    this.#out.end(this.#closing?.event ?? Buffer.alloc(0));
    this.#finish();
  }

  /** Consumes `data` up to the end of the current event. Returns that offset; -1 if the event continues. */
  #endOfEvent(data: Buffer): number {
    if (this.#frames !== undefined) return this.#frames.isBetweenFrames ? 0 : this.#frames.next(data, 0);
    const tail = this.#tail;
    this.#tail = tailAfter(tail, data);
    if (!JSON_LINES.test(fieldValue(this.#fields ?? [], 'content-type') ?? ''))
      return insertionPoints(data.toString('latin1'), tail)[0] ?? -1;
    // Prepend the tail's last byte, so that the index of a line feed equals the offset after it in `data`.
    return (tail.slice(-1) + data.toString('latin1')).indexOf('\n');
  }

  #finish(): void {
    const closing = this.#isOver ? undefined : this.#closing;
    this.#isOver = true;
    if (closing === undefined) return;
    closing.timer.cancel();
    queueMicrotask(closing.ended);
  }
}

/** Whether this is an event stream to which an event can be appended. */
function isEventStream(fields: Fields): boolean {
  return (
    isStreamType(fieldValue(fields, 'content-type') ?? '') &&
    toCoding(fieldValue(fields, 'content-encoding') ?? '') === 'identity' &&
    fieldValue(fields, 'content-length') === undefined
  );
}
