// The stages of a request, as types: read, metered, allowed.

import type { MissingFacts } from '../../../core/decide/missing-facts.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { CallsResult } from '../../call/admission.ts';
import type { CallRequest } from '../../call/call-request.ts';
import type { RecordedDenial } from '../../call/deny.ts';
import type { MeteredModelCall } from '../../protocol/meter/meter.ts';
import type {
  Endpoint,
  HttpResponse,
  RequestFacts,
  ResponseHeadInfo,
  UsageReader,
} from '../../protocol/protocol.ts';
import type { Fields } from '../../transport/http1/fields.ts';
import type { ResponseWriter } from '../../transport/http1/request-handler.ts';
import type { JobKey } from './background-jobs.ts';
import { NO_FACTS } from './caller.ts';
import type { CallMeters, ForwardedCall, ForwardedEnd } from './forwarded-call.ts';

/** The parsed attributes of a request. `body` is undefined if it was not read. */
export type KnownFacts = Omit<RequestFacts, 'body'> & { readonly body: Buffer | undefined };

/** Defaults for a request whose body is not read. Streaming is detected from the response. */
export const NOT_READ: KnownFacts = {
  calls: [NO_FACTS],
  stream: false,
  background: false,
  body: undefined,
};

/** A request that has been read, and is ready for the decision. */
export type ReadRequest = {
  readonly facts: KnownFacts;
  /** True if the request may have a cost that cannot be read. */
  readonly isUnreadable?: boolean;
  /** What the route or the body does not supply. A parsed call states this itself, in `CallFacts.missing`. */
  readonly missing?: MissingFacts | undefined;
  /** The endpoint that parses the response, if it is parsed. */
  readonly endpoint?: Endpoint;
  /** The background job that this request polls. */
  readonly job?: JobKey;
  /**
   * Whether the polled job is still open. An open job already has a concurrency slot, so this request does not need
   * one.
   */
  readonly isAboutOpenJob?: boolean;
  /** Set if the request belongs to a batch. It takes the place of `endpoint`. */
  readonly batch?: BatchHooks | undefined;
};

/** How a request that belongs to a batch is metered and settled (batch-request.ts). */
export type BatchHooks = {
  /** The meter of each model, if the request starts a batch. */
  readonly meters?: ReadonlyMap<string, MeteredModelCall>;
  createReader(head: ResponseHeadInfo): UsageReader | undefined;
  /**
   * Called when the response has ended. Returns true if the hook has taken over the calls, which are then settled
   * later.
   */
  keep?(calls: readonly ForwardedCall[], end: ForwardedEnd): boolean;
};

/** One call of a request, with the meters that learn from its usage. */
export type MeteredRequest = { readonly request: CallRequest; readonly meters: CallMeters };

export type MeteredCalls = { readonly read: ReadRequest; readonly calls: readonly MeteredRequest[] };

export type AllowedRequest = MeteredCalls & {
  readonly result: Extract<CallsResult, { kind: 'allowed' }>;
  /** Starts the client's response with the upstream's status and headers. Returns the writer for the body. */
  begin(status: number, fields: Fields, reason: string): ResponseWriter;
  toDenialResponse(recorded: RecordedDenial): HttpResponse;
  /** Ends the request because one of its calls overruns a budget. Undefined if the sidecar cannot end it. */
  readonly onOverrun: ((denial: Denial) => void) | undefined;
};
