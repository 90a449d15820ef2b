// The interface for sending a request to an upstream. The connection pool and undici both implement it.

import type { Duplex } from 'node:stream';
import type { Fields } from './fields.ts';
import type { ResponseHead } from './head.ts';
import type { IncomingBody } from './incoming-body.ts';

export type OutgoingRequest = {
  readonly method: string;
  /** Path and query, in printable ASCII. */
  readonly target: string;
  /** Without the host, connection and framing headers. */
  readonly fields: Fields;
  /**
   * A body in memory, whole or in parts, and empty if there is none. Or a body that is streamed as it arrives. The
   * sender may empty the list of parts when it has the final head of the response.
   */
  readonly body: Buffer | Buffer[] | IncomingBody;
  /** The timeouts for the head of the response, and between two chunks of its body. */
  readonly headMs: number;
  readonly idleTimeoutMs: number;
  /** The protocol to switch to. The handler must then have `onSwitched`. */
  readonly upgrade?: 'websocket';
};

/** A body in memory as one buffer. It is copied only if it has several parts. */
export function joinParts(body: Buffer | Buffer[]): Buffer {
  if (Buffer.isBuffer(body)) return body;
  return body.length === 1 && body[0] !== undefined ? body[0] : Buffer.concat(body);
}

/** A connection to an upstream that has switched protocols. Its receiver must close it. */
export type Switched = {
  readonly fields: Fields;
  readonly stream: Duplex;
  /** Masks a key that the sidecar holds in one whole message. Absent if the request had no such key. */
  readonly mask?: (message: Buffer) => Buffer;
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
  /** Called instead of `onHead` if the upstream accepts an upgrade. The transfer has then ended. */
  onSwitched?(switched: Switched): void;
}

/** One request in flight. After it has ended, these methods do nothing. */
export interface Transfer {
  /** Its connection closes with the client's, so the response cannot be read after the client has left. */
  readonly endsWithClient?: boolean;
  /** True if the OS has the whole request, so that no write refers to its body. Absent if that cannot be known. */
  readonly isFlushed?: boolean;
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

/** A transfer that `send` starts when `ready` resolves, unless it was aborted before. `ready` must not reject. */
export function sendAfter<T>(ready: Promise<T>, send: (value: T) => Transfer | undefined): Transfer {
  let transfer: Transfer | undefined;
  let isAborted = false;
  void ready.then((value) => {
    if (!isAborted) transfer = send(value);
  });
  return {
    pause: () => transfer?.pause(),
    resume: () => transfer?.resume(),
    abort: () => {
      isAborted = true;
      transfer?.abort();
    },
  };
}
