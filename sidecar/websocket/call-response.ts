// The response of a call on a socket. An `Exchange` writes HTTP to it, and messages come out.

import { httpStatusOf } from '../../core/denial/deny-class.ts';
import { type Fields, fieldValue } from '../http1/fields.ts';
import type { ResponseWriter } from '../http1/request-handler.ts';
import type { HttpResponse } from '../protocol/protocol.ts';
import { messagesOf } from './event-frames.ts';

/** Precedes the body of the denial with which a stop ends an answer. No server-sent event starts like this. */
export const INTERRUPTION = 'interrupted: ';
const INTERRUPTED = httpStatusOf({ class: 'FORBIDDEN', reason: 'INTERRUPTED' });

/** Receives the output of one call. */
export interface CallOutput {
  /** An event for the agent. */
  deliver(event: Buffer): void;
  /** The sidecar has denied or interrupted the call. */
  deny(denial: HttpResponse): void;
  /** The answer cannot be finished, so the socket must close. */
  breakOff(): void;
  /** Called once, when the call has ended. */
  ended(): void;
}

/** The socket applies the agent's backpressure for all of its calls, so this response is never behind. */
export class CallResponse implements ResponseWriter {
  keepsAlive = true;
  readonly isBehind = false;
  readonly #output: CallOutput;
  #head: { readonly status: number; readonly fields: Fields } | undefined;
  #isOver = false;
  #onClose: (() => void) | undefined;

  constructor(output: CallOutput) {
    this.#output = output;
  }

  get hasBegun(): boolean {
    return this.#head !== undefined;
  }

  on(event: 'close' | 'drain', listener: () => void): void {
    if (event === 'close') this.#onClose = listener;
  }

  begin(status: number, fields: Fields): void {
    this.#head = { status, fields };
  }

  write(data: Buffer): void {
    if (this.#isOver || data.length === 0) return;
    for (const event of messagesOf(data)) this.#output.deliver(event);
  }

  /** An error arrives in one piece. That of an upstream is already an event. */
  end(data: Buffer): void {
    if (this.#isOver) return;
    const { status = 200, fields = [] } = this.#head ?? {};
    if (fieldValue(fields, 'flyball-origin') === 'flyball')
      this.#output.deny({ status, headers: toHeaders(fields), body: data.toString() });
    else if (data.toString('latin1', 0, INTERRUPTION.length) === INTERRUPTION)
      this.#output.deny({
        status: INTERRUPTED,
        headers: [],
        body: data.toString('utf8', INTERRUPTION.length),
      });
    else if (status >= 300) this.#output.deliver(data);
    else this.write(data);
    this.close();
  }

  destroy(): void {
    if (!this.#isOver) this.#output.breakOff();
    this.close();
  }

  /** Ends the call. If its answer has not ended, it is settled as one whose client has disconnected. */
  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    queueMicrotask(() => {
      this.#onClose?.();
      this.#output.ended();
    });
  }

  inform(): void {
    // A socket has no informational responses.
  }

  flushHead(): void {
    // A call on a socket has no head.
  }
}

function toHeaders(fields: Fields): HttpResponse['headers'] {
  return fields.flatMap((name, at) =>
    at % 2 === 0 && !name.startsWith('content-') ? [[name, fields[at + 1] ?? ''] as const] : [],
  );
}
