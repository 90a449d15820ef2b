// The MCP requests that concern tasks: calls of long tools, methods on tasks of ours, and discovery.

import { namesOfTool } from '../../core/call/tool-name.ts';
import { TASK_ID } from '../../core/task/task.ts';
import type { Problem } from '../../runtime/problem.ts';
import { fieldValue } from '../http1/fields.ts';
import { cleanId } from '../identity/identity.ts';
import { readJson } from '../protocol/http/json-body.ts';
import type { HttpResponse } from '../protocol/protocol.ts';
import { toJsonResponse } from '../response/send-response.ts';
import {
  type IncomingCall,
  type TaskIntent,
  type TaskProtocol,
  toCallHead,
  toIdempotency,
} from '../tasks/task-protocol.ts';
import type { TaskRequest } from '../tasks/task-request.ts';
import {
  asksForTask,
  CORE_REVISION,
  dialectOf,
  markLongTools,
  offerTasks,
  withoutTask,
} from './capabilities.ts';
import { mapAt, parseExact } from './exact-json.ts';
import { acceptsEvents, hasMcpHeader } from './headers.ts';
import { type McpId, type McpMessage, readMcp } from './message.ts';
import { toOutcome } from './outcome.ts';
import { ResumableResponse } from './resumable-response.ts';
import {
  callMethod,
  type JsonRpcReply,
  type MethodContext,
  toCreated,
  toErrorReply,
} from './task-methods.ts';

type McpRequest = McpMessage & { readonly id: McpId; readonly body: Buffer };

/** A body without any of these is not parsed here. */
const WORDS = ['task', 'initialize', 'discover', '/list'];

/** Clients give up after a minute. */
const MAX_WAIT_MS = 30_000;

export const mcpTasks: TaskProtocol = (call) => {
  const { method, fields, framing } = call.messages.request;
  // `initialize` has no header of MCP yet.
  const mayBeMcp = hasMcpHeader(fields) || (framing !== 'chunked' && acceptsEvents(fields));
  if (method !== 'POST' || !mayBeMcp) return undefined;
  return (body) => {
    if (body === undefined || !WORDS.some((word) => body.includes(word))) return undefined;
    const read = readMcp(readJson(body));
    const message = read.kind === 'mcp' && !read.body.isBatch ? read.body.messages[0] : undefined;
    return message?.id === undefined ? undefined : toIntent(call, { ...message, id: message.id, body });
  };
};

function toIntent(call: IncomingCall, request: McpRequest): TaskIntent | undefined {
  const { tasks, messages } = call;
  const {
    id,
    method,
    params: { taskId },
  } = request;
  const revision = fieldValue(messages.request.fields, 'mcp-protocol-version');
  if (method === 'initialize' || method === 'server/discover') return { kind: 'edit', edit: offerTasks };
  if (method === 'tools/list' && revision === CORE_REVISION)
    return { kind: 'edit', edit: (list) => markLongTools(list, (tool) => termsOf(call, tool) !== undefined) };
  const context = { tasks, dialect: dialectOf(revision), connection: messages.connection };
  const toProblemAnswer = (problem: Problem): HttpResponse => toAnswer(id, toErrorReply(problem));
  if (method.startsWith('tasks/') && typeof taskId === 'string' && TASK_ID.test(taskId)) {
    const answer = async (caller: string): Promise<HttpResponse> =>
      toAnswer(id, await callMethod(context, method, { caller, id: taskId }));
    return { kind: 'query', answer, toProblemAnswer };
  }
  const terms = asksForTask(request, context.dialect) ? termsOf(call, request.tool) : undefined;
  return (
    terms && {
      kind: 'submit',
      toRequest: () => toTaskRequest(call, context, request, terms),
      toProblemAnswer,
    }
  );
}

function termsOf({ governor, target }: IncomingCall, tool: string | undefined) {
  return tool === undefined
    ? undefined
    : governor.longRunningOf(namesOfTool(tool, target.upstream).map(cleanId));
}

function toTaskRequest(
  { messages, target }: IncomingCall,
  context: MethodContext,
  { id, tool, params, body }: McpRequest,
  { afterMs, resultTtlMs }: NonNullable<ReturnType<typeof termsOf>>,
): TaskRequest {
  const isCore = context.dialect === 'core';
  const head = toCallHead(messages.request);
  const cancelled = { jsonrpc: '2.0', method: 'notifications/cancelled', params: { requestId: id } };
  // A repeat has another id, and may have another progress token.
  const toContent = (): string =>
    JSON.stringify([target.pathAndQuery, tool, mapAt(parseExact(body), 'params', 'arguments')]);
  return {
    tool: cleanId(tool),
    ttlMs: resultTtlMs,
    waitMs: isCore ? 'never' : Math.min(afterMs, MAX_WAIT_MS),
    head,
    body: withoutTask(body),
    idempotency: toIdempotency(mapAt(params._meta)?.['flyball.dev/idempotencyKey'], target, toContent),
    cancellation: isCore ? Buffer.from(JSON.stringify(cancelled)) : undefined,
    follow: (kept, send) => new ResumableResponse({ id, head, send }, kept),
    toAccepted: (task) => toAnswer(id, toCreated(context, task)),
    toOutcome: (response) => toOutcome(id, response),
  };
}

function toAnswer(id: McpId, reply: JsonRpcReply): HttpResponse {
  return toJsonResponse(200, { jsonrpc: '2.0', id, ...reply });
}
