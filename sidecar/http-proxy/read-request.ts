// What is known of a request after its body was read, and after its calls were priced.

import type { CallRequest } from '../call/call-request.ts';
import type { RecordedDenial } from '../call/deny.ts';
import type { CallsResult } from '../call/pending-calls.ts';
import type { Answer, Endpoint, RequestFacts } from '../protocol/protocol.ts';
import type { JobKey } from './background-jobs.ts';
import { NOTHING_SAID } from './caller.ts';
import type { CallMeters } from './forwarded-call.ts';

/** What a request says. `body` is undefined where it is not read. */
export type KnownFacts = Omit<RequestFacts, 'body'> & { readonly body: Buffer | undefined };

/** Of a request whose body is not read. The answer says by itself what it is. */
export const NOT_READ: KnownFacts = {
  calls: [NOTHING_SAID],
  stream: false,
  background: false,
  body: undefined,
};

/** What is known of a request when its calls are decided. */
export type ReadRequest = {
  readonly facts: KnownFacts;
  /** True where it may cost what cannot be read. */
  readonly isUnreadable?: boolean;
  /** Undefined where the answer is not read. */
  readonly endpoint?: Endpoint;
  /** Of a compressed body whose model may be changed. */
  readonly decoded?: Buffer | undefined;
  /** The call in the background that this one asks about. */
  readonly job?: JobKey;
};

/** One call of a request, and who learns from its end. */
export type MeteredRequest = { readonly request: CallRequest; readonly meters: CallMeters };

export type AllowedRequest = {
  readonly read: ReadRequest;
  readonly calls: readonly MeteredRequest[];
  readonly result: Extract<CallsResult, { kind: 'allowed' }>;
  toAnswer(recorded: RecordedDenial): Answer;
};
