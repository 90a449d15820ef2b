// The responses that the sidecar writes to MCP clients. Those clients throw on any status but 2xx, and show only
// results to the model.

import { isMap } from '../../core/common/plain-value.ts';
import { toBackpressure } from '../../core/denial/backpressure.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { toMessage } from '../../core/denial/message.ts';
import { toToolResultText } from '../../core/denial/tool-result.ts';
import { toDenialResponse as toHttpAnswer } from '../protocol/http/denial-response.ts';
import type { DenialContext, HttpResponse } from '../protocol/protocol.ts';
import type { McpBody, McpId } from './message.ts';

/**
 * JSON-RPC error codes: Flyball's for a denial, and that of revision 2026-07-28 for headers that contradict the body.
 */
export const DENIED = 42_901;
const HEADER_MISMATCH = -32_020;

const JSON_TYPE = ['content-type', 'application/json'] as const;

const IN_BATCH =
  'This call was sent in a batch that failed as a whole, so the reason may be that of another call. Send them one at a time.';

export const HEADERS_DIFFER: Denial = {
  class: 'INVALID',
  reason: 'MALFORMED_REQUEST',
  waitMs: 0,
  violations: [],
  detail: 'The headers Mcp-Method and Mcp-Name must name the method and the tool of the body.',
};

/** Replaces a stream that only listens. It ends at once, and the client reconnects a second later. */
export const LISTEN_LATER: HttpResponse = {
  status: 200,
  headers: [['content-type', 'text/event-stream']],
  body: 'retry: 1000\n\n',
};

/**
 * Denies every request in a body: a tool call with an `isError` result, others with an error. A body without requests
 * gets problem details.
 */
export function toMcpDenialResponse(
  { isBatch, messages }: McpBody,
  denial: Denial,
  context: DenialContext,
): HttpResponse {
  const plain = toHttpAnswer(denial, context);
  const requests = messages.filter(({ id }) => id !== undefined);
  if (requests.length === 0) return plain;
  const isMismatch = denial === HEADERS_DIFFER;
  const data = toBackpressure(denial, context);
  const error = { code: isMismatch ? HEADER_MISMATCH : DENIED, message: toMessage(denial), data };
  const text = toToolResultText(denial) + (messages.length > 1 ? `\n${IN_BATCH}` : '');
  // Not in `structuredContent`, because clients validate that against the tool's schema, even on errors.
  const result = { ...toErrorResult(text), _meta: { 'flyball.dev/backpressure': data } };
  const responses = requests.map(({ id, tool, params }) => {
    if (tool === undefined || isMismatch) return { jsonrpc: '2.0', id, error };
    return {
      jsonrpc: '2.0',
      id,
      ...(takesToolResult(params) ? { result } : { error: { ...error, message: text } }),
    };
  });
  return {
    status: isMismatch ? 400 : 200,
    headers: [JSON_TYPE, ...plain.headers.filter(([name]) => name !== JSON_TYPE[0])],
    body: JSON.stringify(isBatch ? responses : responses[0]),
  };
}

/** False for a tool call that asks for a task (revision 2025-11-25). Its client accepts only a task or an error. */
export function takesToolResult(params: unknown): boolean {
  return !(isMap(params) && isMap(params.task));
}

/** The result of a tool call that failed. Revision 2026-07-28 requires `resultType`; earlier ones ignore it. */
export function toErrorResult(text: string): object {
  return { resultType: 'complete', isError: true, content: [{ type: 'text', text }] };
}

/** Answers one request with this result. */
export function toResultResponse(id: McpId, result: object): HttpResponse {
  return {
    status: 200,
    headers: [JSON_TYPE, ['cache-control', 'no-store']],
    body: JSON.stringify({ jsonrpc: '2.0', id, result }),
  };
}
