// What a protocol makes of a request to a tool server, where tasks are concerned.

import { Problem } from '../../runtime/problem.ts';
import type { Governor } from '../call/governor.ts';
import type { UpstreamTarget } from '../http-proxy/target.ts';
import { fieldValue } from '../http1/fields.ts';
import type { RequestHead } from '../http1/head.ts';
import type { Messages } from '../http1/request-handler.ts';
import type { MessageEdit } from '../protocol/mcp/message-stream.ts';
import type { Answer } from '../protocol/protocol.ts';
import type { TaskRequest } from './task-request.ts';
import type { Tasks } from './tasks.ts';

export type IncomingCall = {
  readonly tasks: Tasks;
  readonly governor: Pick<Governor, 'longRunningOf'>;
  readonly messages: Messages;
  readonly target: UpstreamTarget;
};

/** submit: a call that may become a task. query: about a task of ours. Their methods throw Problems for the caller. */
export type ServedIntent = { toProblemAnswer(problem: Problem): Answer } & (
  | { readonly kind: 'submit'; toRequest(): TaskRequest }
  | { readonly kind: 'query'; answer(caller: string): Promise<Answer> }
);

/** edit: an ordinary call whose response is to say that there are tasks. */
export type TaskIntent = ServedIntent | { readonly kind: 'edit'; readonly edit: MessageEdit };

/**
 * In two steps, so that no body is read where the head says enough. Either yields undefined for an ordinary call. `body` is undefined
 * where it is larger than MAX_REQUEST_BYTES.
 */
export type TaskProtocol = (
  call: IncomingCall,
) => ((body: Buffer | undefined) => TaskIntent | undefined) | undefined;

export const MAX_REQUEST_BYTES = 4 * 2 ** 20;

const KEY = /^[\x20-\x7e]{1,255}$/;

/** Throws a Problem (INVALID) for what is no key. */
export function toIdempotency(key: unknown, toContent: () => string): TaskRequest['idempotency'] {
  if (key === undefined) return undefined;
  if (typeof key === 'string' && KEY.test(key)) return { key, content: toContent() };
  throw new Problem(
    'INVALID',
    'an idempotency key must be 1 to 255 printable ASCII characters, such as a UUID',
  );
}

/** The head for the upstream: it asks for a response that is not compressed, with `prefer` in place of the caller's preferences. */
export function toCallHead(head: RequestHead, prefer = fieldValue(head.fields, 'prefer') ?? ''): RequestHead {
  const isReplaced = (at: number): boolean =>
    /^(?:prefer|accept-encoding)$/i.test(head.fields[at - (at % 2)] ?? '');
  const kept = head.fields.filter((_, at) => !isReplaced(at));
  return {
    ...head,
    fields: [...kept, 'accept-encoding', 'identity', ...(prefer === '' ? [] : ['prefer', prefer])],
  };
}
