// How a request is sent to an upstream, whichever client does it.

import type { Fields } from './fields.ts';
import type { ResponseHead } from './head.ts';
import type { IncomingBody } from './incoming-body.ts';

export type OutgoingRequest = {
  readonly method: string;
  /** Path and query, in printable ASCII. */
  readonly target: string;
  /** Without those of host, connection and framing. */
  readonly fields: Fields;
  /** At hand, whole or in parts, and empty where there is none; or sent on while it comes. */
  readonly body: Buffer | Buffer[] | IncomingBody;
  /** Longest wait for the head of the response, and between two pieces of its body. */
  readonly headMs: number;
  readonly silenceMs: number;
};

/** Receives one response, up to `onEnd` or `onError`. Buffers are its own. What it throws at a response comes back to `onError`. */
export interface ResponseHandler {
  /** From now on the upstream may have the request. */
  onSent(): void;
  /** Each informational head, then the final one. */
  onHead(head: ResponseHead): void;
  onData(data: Buffer): void;
  /** `data` is the last piece of the body; it may be empty. */
  onEnd(data: Buffer, trailers: Fields): void;
  onError(error: unknown): void;
}

/** One request on its way. After its end these do nothing. */
export interface Transfer {
  /** Stops reading the body of the response; that time does not count as silence. */
  pause(): void;
  resume(): void;
  /** Ends it; its handler receives nothing more. */
  abort(): void;
}

/** The way to one origin. */
export interface Dispatcher {
  /** Never throws. */
  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer;
  /** Closes every connection; open transfers fail. */
  destroy(): Promise<void>;
}
