// The interface that a protocol implements to recognize task requests sent to a tool server. Also contains helpers
// shared by the protocols.

import { Problem } from '../../lib/runtime/problem.ts';
import type { Governor } from '../call/governor.ts';
import type { HttpResponse } from '../protocol/protocol.ts';
import type { MessageEdit } from '../protocol/response/edited-response.ts';
import { fieldValue, withoutFields } from '../transport/http1/fields.ts';
import type { RequestHead } from '../transport/http1/head.ts';
import type { Messages, WholeResponse } from '../transport/http1/request-handler.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { TaskOutcome, TaskRequest } from './task-request.ts';
import type { Tasks } from './tasks.ts';

export type IncomingCall = {
  readonly tasks: Tasks;
  readonly governor: Pick<Governor, 'active'>;
  readonly messages: Messages;
  readonly target: UpstreamTarget;
};

/**
 * A request that the sidecar serves itself. `submit` is a call that may become a task, and `query` is a request about a
 * Flyball task.
 * @throws Problem from its methods, whose message can be shown to the caller.
 */
export type ServedIntent = { toProblemResponse(problem: Problem): HttpResponse } & (
  | { readonly kind: 'submit'; toRequest(): TaskRequest }
  | { readonly kind: 'query'; respond(caller: string): Promise<HttpResponse> }
);

/**
 * The classification of a request. `edit` means an ordinary call whose response must be edited to advertise task
 * support. For `mends`, see `EditedResponse`.
 */
export type TaskIntent =
  ServedIntent | { readonly kind: 'edit'; readonly edit: MessageEdit; readonly mends?: number };

/**
 * Recognises a task request in two steps, so that the body is read only if the head is not enough. Either step returns
 * undefined for an ordinary call. `body` is undefined if it exceeds MAX_REQUEST_BYTES.
 */
export type TaskProtocol = (
  call: IncomingCall,
) => ((body: Buffer | undefined) => TaskIntent | undefined) | undefined;

export const MAX_REQUEST_BYTES = 4 * 2 ** 20;

const KEY = /^[\x20-\x7e]{1,255}$/;

/** Redirect statuses that resend the same request elsewhere (RFC 9110, 15.4.8 and 15.4.9). */
const REDIRECTING = [307, 308];

/**
 * Parses the idempotency key of a request.
 * @throws Problem (INVALID) if the key is malformed.
 */
export function toIdempotency(
  key: unknown,
  { below, pathAndQuery }: UpstreamTarget,
  toContent: () => string,
): TaskRequest['idempotency'] {
  if (key === undefined) return undefined;
  if (typeof key !== 'string' || !KEY.test(key))
    throw new Problem(
      'INVALID',
      'an idempotency key must be 1 to 255 printable ASCII characters, such as a UUID',
    );
  // Scope the key to the path, because a client that follows a redirect resends its key with a different request.
  return { key: below === 'origin' ? `${key}\n${pathAndQuery}` : key, content: toContent() };
}

/**
 * Returns the outcome for a call that the server did not accept, or undefined if the server accepted it. A call is not
 * accepted if the response is a redirect or has a status in `denying`.
 */
export function toNotAccepted(response: WholeResponse, denying: readonly number[]): TaskOutcome | undefined {
  const ending = { state: 'failed', executed: false, response } as const;
  if (REDIRECTING.includes(response.status)) return { ...ending, reason: 'UPSTREAM_REDIRECTED' };
  return denying.includes(response.status) ? { ...ending, reason: 'UPSTREAM_DENIED' } : undefined;
}

/**
 * Builds the request head to send upstream. It asks for an uncompressed response, and replaces the caller's Prefer
 * header with `prefer`.
 */
export function toCallHead(head: RequestHead, prefer = fieldValue(head.fields, 'prefer') ?? ''): RequestHead {
  const fields = [
    ...withoutFields(head.fields, ['prefer', 'accept-encoding']),
    'accept-encoding',
    'identity',
  ];
  return { ...head, fields: prefer === '' ? fields : [...fields, 'prefer', prefer] };
}
