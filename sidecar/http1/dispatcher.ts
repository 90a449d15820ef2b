// The interface for sending a request to an upstream. The connection pool and undici both implement it.

import type { Fields } from './fields.ts';
import type { ResponseHead } from './head.ts';
import type { IncomingBody } from './incoming-body.ts';

export type OutgoingRequest = {
  readonly method: string;
  /** Path and query, in printable ASCII. */
  readonly target: string;
  /** Without the host, connection and framing headers. */
  readonly fields: Fields;
  /** A body in memory, whole or in parts, and empty if there is none. Or a body that is streamed as it arrives. */
  readonly body: Buffer | Buffer[] | IncomingBody;
  /** The timeouts for the head of the response, and between two chunks of its body. */
  readonly headMs: number;
  readonly idleTimeoutMs: number;
};

/**
 * Receives one response, up to `onEnd` or `onError`. It owns the buffers. An error that it throws during a response is
 * passed to `onError`.
 */
export interface ResponseHandler {
  /** From now on, the upstream may have received the request. */
  onSent(): void;
  /** Each informational head, then the final one. */
  onHead(head: ResponseHead): void;
  onData(data: Buffer): void;
  /** `data` is the last piece of the body; it may be empty. */
  onEnd(data: Buffer, trailers: Fields): void;
  onError(error: unknown): void;
}

/** One request in flight. After it has ended, these methods do nothing. */
export interface Transfer {
  /** Stops reading the response body. The time paused does not count towards the timeouts. */
  pause(): void;
  resume(): void;
  /** Aborts the request. Its handler receives nothing more. */
  abort(): void;
}

/** Sends requests to one origin. */
export interface Dispatcher {
  /** Never throws. */
  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer;
  /** Closes every connection; open transfers fail. */
  destroy(): Promise<void>;
}
