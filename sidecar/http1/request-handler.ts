// What the server and its user agree on.

import type { Fields } from './fields.ts';
import type { RequestHead } from './head.ts';
import type { IncomingBody } from './incoming-body.ts';
import type { OutgoingResponse } from './outgoing-response.ts';

/** Where a response is written: to its connection, or to something that changes or keeps it on the way. */
export type ResponseWriter = Omit<OutgoingResponse, 'notify'>;

/** A request and its response. */
export type Messages = {
  readonly request: RequestHead;
  readonly body: IncomingBody;
  readonly response: ResponseWriter;
  /** The same for all requests of one connection. Who keeps it keeps no socket. */
  readonly connection: { readonly id: number; readonly isOpen: boolean };
};

/** Why a request cannot be read; `too-large` is said of its head. */
export type RequestFault = 'malformed' | 'too-large' | 'too-slow';

/** A response that is at hand. `fields` has its length. */
export type WholeResponse = { readonly status: number; readonly fields: Fields; readonly body: Buffer };

export interface RequestHandler {
  /** A head has come. Nothing behind this request is parsed before its response has ended. */
  onRequest(messages: Messages): void;
  /** The last response of a connection whose request cannot be read. `request` is undefined where the fault is in the head. */
  onFault(fault: RequestFault, request: RequestHead | undefined): WholeResponse;
}

/** What a caller may take. */
export type ServerBounds = {
  readonly maxHeadBytes: number;
  /** From the first byte of a request to the end of its head, and to the end of its body. */
  readonly headMs: number;
  readonly requestMs: number;
  /** Between requests. */
  readonly idleMs: number;
};
