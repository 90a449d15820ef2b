// The interface between the HTTP server and the code that handles its requests.

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { MAX_HEAD_BYTES } from '../../../lib/runtime/head-size.ts';
import type { LocalPeer } from '../../../lib/runtime/sockets/local-peer.ts';
import type { Fields } from './fields.ts';
import type { RequestHead } from './head.ts';
import type { IncomingBody } from './incoming-body.ts';
import type { OutgoingResponse } from './outgoing-response.ts';

/** The writer of a response: the connection itself, or a wrapper that edits or buffers the response. */
export type ResponseWriter = Omit<OutgoingResponse, 'notify'>;

/** A request and its response. */
export type Messages = {
  readonly request: RequestHead;
  readonly body: IncomingBody;
  readonly response: ResponseWriter;
  /** The same object for all requests of one connection. It does not retain the socket. */
  readonly connection: {
    readonly id: number;
    readonly isOpen: boolean;
    /** The program at the other end, if the request arrived on a socket. */
    readonly peer?: LocalPeer;
    /** Set for the call of a task, which has no real connection. */
    readonly isTask?: boolean;
  };
  /**
   * Set only for an upgrade request without a body. Sends a 101 response with these fields, bypassing `response`, and
   * returns the connection. `response` still reports `close`.
   */
  readonly switchProtocols?: (fields: Fields) => Duplex;
  /**
   * Set only for a CONNECT request, or an upgrade request without a body. Like `switchProtocols`, but writes nothing.
   * `isHttp` is later called with the client's first bytes. If it returns true, the caller must drop the stream.
   * `response` then reports `close`, and the connection parses these bytes as its next request.
   */
  readonly handOver?: (isHttp: (first: Buffer) => boolean) => Duplex;
};

/** Why a request cannot be read. `too-large` means that the request head is too large. */
export type RequestFault = 'malformed' | 'too-large' | 'too-slow';

/** The error message for each fault. */
export const FAULTS: Readonly<Record<RequestFault, string>> = {
  malformed: 'The request is not well-formed HTTP/1.1.',
  'too-large': `The headers are larger than ${MAX_HEAD_BYTES} bytes: send fewer or shorter ones.`,
  'too-slow': 'The request did not arrive in time.',
};

/** A complete response in memory. `fields` includes its content-length. */
export type WholeResponse = { readonly status: number; readonly fields: Fields; readonly body: Buffer };

export interface RequestHandler {
  /** Called when a head has arrived. The next request is not parsed until this response has ended. */
  onRequest(messages: Messages): void;
  /**
   * Returns the error response to send before closing a connection whose request cannot be read. `request` is undefined
   * if the fault is in the head.
   */
  onFault(fault: RequestFault, request: RequestHead | undefined): WholeResponse;
  /**
   * Takes over a paused connection that starts with the HTTP/2 preface. If absent, the preface is treated as malformed.
   */
  onHttp2?(socket: Socket, handover: Handover): Promise<HandedOverConnection>;
}

/**
 * The state that another protocol needs to take over a connection. `bytes` contains everything read from the connection
 * so far.
 */
export type Handover = {
  readonly id: number;
  readonly peer: LocalPeer;
  readonly bytes: Buffer;
  readonly handler: RequestHandler;
  readonly bounds: ServerBounds;
};

/** A connection that another protocol serves. */
export interface HandedOverConnection {
  /** Whether no request is in progress. */
  readonly isIdle: boolean;
  /** Closes the connection after its open requests. */
  finish(): void;
}

/** The size limit and the timeouts for clients. */
export type ServerBounds = {
  readonly maxHeadBytes: number;
  /**
   * The timeouts for receiving the request head and the request body. Both are measured from the first byte of the
   * request.
   */
  readonly headMs: number;
  readonly requestMs: number;
  /** The timeout between requests. */
  readonly idleMs: number;
};
