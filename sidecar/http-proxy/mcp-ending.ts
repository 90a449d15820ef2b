// MCP requests that nobody waits for, although their connections stay open.

import { fieldValue } from '../http1/fields.ts';
import type { Messages } from '../http1/request-handler.ts';
import { idOf, type McpBody } from '../protocol/mcp/message.ts';
import type { Answer } from '../protocol/protocol.ts';
import type { Upstream } from '../upstream/upstream.ts';

/** For such a request. A broken connection would end the whole session of some clients. */
export const NO_EVENTS: Answer = { status: 200, headers: [['content-type', 'text/event-stream']], body: '' };

/** What cancelling needs to know of a request. */
type McpRequest = {
  readonly agent: string;
  readonly upstream: Upstream;
  readonly messages: Messages;
  readonly mcp: McpBody | undefined;
};

/** Whether a request is one of those that a notice names. */
export type Cancellation = (request: McpRequest) => boolean;

/**
 * Which requests this one cancels; undefined where it names none. Outside a session every client counts from the same id, and a
 * request in a batch shares its response with others: neither is cancelled.
 */
export function cancelledBy(notice: McpRequest): Cancellation | undefined {
  const notices = notice.mcp?.messages.filter(({ method }) => method === 'notifications/cancelled');
  const session = notices?.length ? sessionOf(notice) : undefined;
  if (notices === undefined || session === undefined) return undefined;
  // The notice may be large, and its cancellation is kept for a while.
  const { upstream, agent } = notice;
  const ids = notices.flatMap(({ params }) => idOf({ id: params.requestId }) ?? []);
  return (request) =>
    request.mcp?.isBatch === false &&
    ids.some((id) => id === request.mcp?.messages[0]?.id) &&
    request.upstream === upstream &&
    request.agent === agent &&
    sessionOf(request) === session;
}

/** Whether it only waits for what the server may have to say one day. A resumed stream may bring the result of a call. */
export function isListening({ mcp, messages: { request } }: McpRequest): boolean {
  if (mcp === undefined || mcp.isBatch) return false;
  return request.method === 'GET'
    ? fieldValue(request.fields, 'last-event-id') === undefined
    : mcp.messages[0]?.method === 'subscriptions/listen';
}

function sessionOf({ messages }: McpRequest): string | undefined {
  return fieldValue(messages.request.fields, 'mcp-session-id');
}
