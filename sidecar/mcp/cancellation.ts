// Recognizes MCP requests that can be ended early: cancelled requests, and streams that only listen.

import { fieldValue } from '../http1/fields.ts';
import type { Messages } from '../http1/request-handler.ts';
import type { HttpResponse } from '../protocol/protocol.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { idOf, type McpBody } from './message.ts';

/**
 * The response to such a request: an empty event stream. A broken connection would end the whole session in some
 * clients.
 */
export const NO_EVENTS: HttpResponse = {
  status: 200,
  headers: [['content-type', 'text/event-stream']],
  body: '',
};

/** The fields of a request that cancellation needs. */
type McpRequest = {
  readonly agent: string;
  readonly upstream: Upstream;
  readonly messages: Messages;
  readonly mcp: McpBody | undefined;
};

/** Whether a cancellation notification names this request. */
export type Cancellation = (request: McpRequest) => boolean;

/**
 * Returns a test for the requests that this notification cancels; undefined if it cancels none. Requests outside a
 * session are never cancelled, because all clients use the same ids. Requests in a batch are not either, because they
 * share one response.
 */
export function cancelledBy(notice: McpRequest): Cancellation | undefined {
  const notices = notice.mcp?.messages.filter(({ method }) => method === 'notifications/cancelled');
  const session = notices?.length ? sessionOf(notice) : undefined;
  if (notices === undefined || session === undefined) return undefined;
  // The cancellation is kept for a while, so it must not retain the notification, which may be large.
  const { upstream, agent } = notice;
  const ids = notices.flatMap(({ params }) => idOf({ id: params.requestId }) ?? []);
  return (request) =>
    request.mcp?.isBatch === false &&
    ids.some((id) => id === request.mcp?.messages[0]?.id) &&
    request.upstream === upstream &&
    request.agent === agent &&
    sessionOf(request) === session;
}

/**
 * Whether the request only listens for messages from the server. A resumed stream does not count: it may deliver a
 * call's result.
 */
export function isListening({ mcp, messages: { request } }: McpRequest): boolean {
  if (mcp === undefined || mcp.isBatch) return false;
  return request.method === 'GET'
    ? fieldValue(request.fields, 'last-event-id') === undefined
    : mcp.messages[0]?.method === 'subscriptions/listen';
}

function sessionOf({ messages }: McpRequest): string | undefined {
  return fieldValue(messages.request.fields, 'mcp-session-id');
}
