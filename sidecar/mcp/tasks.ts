// Exposes tasks over MCP: calls to long-running tools, the `tasks/...` methods, and capability negotiation. Flyball
// declares task support on behalf of the server, which never sees the task.

import { namesOfTool } from '../../core/call/tool-name.ts';
import { listOf } from '../../core/common/plain-value.ts';
import { toBackpressure } from '../../core/denial/backpressure.ts';
import { toTaskMessage } from '../../core/denial/message.ts';
import { isOpen, TASK_ID, type Task, type TaskKey } from '../../core/tasks/task.ts';
import { pollIntervalMs, toAcceptedText, toStatusMessage } from '../../core/tasks/task-text.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { UNRECORDED } from '../call/denials.ts';
import { cleanId } from '../identity/identity.ts';
import { readJson } from '../protocol/http/json-body.ts';
import { INTERNAL_ERROR, type RpcId } from '../protocol/http/json-rpc.ts';
import type { HttpResponse } from '../protocol/protocol.ts';
import { toJsonResponse } from '../protocol/response/send-response.ts';
import { TaskProblem, toTaskDenial } from '../tasks/task-problem.ts';
import {
  type IncomingCall,
  type TaskIntent,
  type TaskProtocol,
  toCallHead,
  toIdempotency,
} from '../tasks/task-protocol.ts';
import type { TaskRequest } from '../tasks/task-request.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import type { Messages } from '../transport/http1/request-handler.ts';
import {
  acceptsEvents,
  contradictsBody,
  editJson,
  hasMcpHeader,
  type JsonMap,
  type McpMessage,
  mapAt,
  parseExact,
  readMcp,
} from './message.ts';
import { ResumableResponse, toOutcome } from './resumable-response.ts';

type McpRequest = McpMessage & { readonly id: RpcId; readonly body: Buffer };

/** Only a body that contains one of these strings is parsed for task requests. */
const WORDS = ['task', 'initialize', 'discover', '/list'];

/**
 * How long a call waits for its result before it is turned into a task. This is below the one-minute timeout of MCP
 * clients.
 */
const MAX_WAIT_MS = 30_000;

/**
 * Extends `others` to handle MCP task requests. A request with an MCP header is never passed on to `others`. Note that
 * `initialize` has no such header.
 */
export function withMcpTasks(others: TaskProtocol): TaskProtocol {
  return (call) => {
    const { method, fields, framing } = call.messages.request;
    const read = method === 'POST' ? (body: Buffer | undefined) => readIntent(call, body) : undefined;
    if (hasMcpHeader(fields)) return read;
    return others(call) ?? (framing !== 'chunked' && acceptsEvents(fields) ? read : undefined);
  };
}

function readIntent(call: IncomingCall, body: Buffer | undefined): TaskIntent | undefined {
  if (body === undefined || !WORDS.some((word) => body.includes(word))) return undefined;
  const read = readMcp(readJson(body));
  // The proxy denies a request whose headers contradict its body.
  if (read.kind !== 'mcp' || read.body.isBatch || contradictsBody(call.messages.request.fields, read.body))
    return undefined;
  const [message] = read.body.messages;
  return message?.id === undefined ? undefined : toIntent(call, { ...message, id: message.id, body });
}

function toIntent(call: IncomingCall, request: McpRequest): TaskIntent | undefined {
  const { tasks, messages } = call;
  const { id, method } = request;
  const revision = fieldValue(messages.request.fields, 'mcp-protocol-version');
  if (method === 'initialize' || method === 'server/discover') return { kind: 'edit', edit: offerTasks };
  if (method === 'tools/list' && revision === CORE_REVISION)
    return { kind: 'edit', edit: (list) => markLongTools(list, (tool) => termsOf(call, tool) !== undefined) };
  const context = { tasks, dialect: dialectOf(revision), connection: messages.connection };
  if (request.tool === undefined) return toQueryIntent(context, request, revision);
  const terms = requestsTask(request, context.dialect) ? termsOf(call, request.tool) : undefined;
  return (
    terms && {
      kind: 'submit',
      toRequest: () => toTaskRequest(call, context, request, terms),
      toProblemResponse: (problem) => toHttpResponse(id, toErrorReply(problem)),
    }
  );
}

/**
 * Returns the intent of a request about a task, or undefined for other requests. The task id shows whether Flyball owns
 * the task.
 */
function toQueryIntent(context: MethodContext, request: McpRequest, revision = ''): TaskIntent | undefined {
  const { id, method, params } = request;
  const { taskId } = params;
  const toQuery = (status: number, reply: (caller: string) => Promise<JsonRpcReply>): TaskIntent => ({
    kind: 'query',
    respond: async (caller) => toHttpResponse(id, await reply(caller), status),
    toProblemResponse: (problem) => toHttpResponse(id, toErrorReply(problem)),
  });
  const isOffered = METHODS[context.dialect].includes(method);
  if (context.dialect === 'extension' && lacksExtension(request))
    return toQuery(400, async () => NOT_DECLARED);
  if (method.startsWith('tasks/') && typeof taskId === 'string' && TASK_ID.test(taskId))
    return toQuery(isOffered || context.dialect === 'core' ? 200 : 404, (caller) =>
      callMethod(context, method, { caller, id: taskId }),
    );
  // Forward the request, because only the server knows whether it has tasks of its own. Revision 2026-07-28 returns 404
  // for an unknown method.
  return isOffered && revision >= CORE_REVISION
    ? { kind: 'edit', edit: toUnknownTask, mends: 404 }
    : undefined;
}

/** Flyball advertised the task methods, so translate the server's "method not found" into "task not found". */
function toUnknownTask(response: Buffer): Buffer {
  return editJson(response, (message) => {
    if (mapAt(message.error)?.code === METHOD_NOT_FOUND)
      Object.assign(message, toErrorReply(new TaskProblem('unknown')));
  });
}

function termsOf({ governor, target }: IncomingCall, tool: string) {
  return governor.active.policies.toolPolicies.longRunningOf(namesOfTool(tool, target.upstream).map(cleanId));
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
  // A retry has a different request id, and may have a different progress token.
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
    follow: (kept, send) => new ResumableResponse({ id, head, send }, kept, context.tasks.clock),
    toAccepted: (task) => toHttpResponse(id, toCreated(context, task)),
    toOutcome: (response) => toOutcome(id, response),
  };
}

function toHttpResponse(id: RpcId, reply: JsonRpcReply, status = 200): HttpResponse {
  return toJsonResponse(status, { jsonrpc: '2.0', id, ...reply });
}

type MethodContext = {
  readonly tasks: Tasks;
  readonly dialect: TaskDialect;
  readonly connection: Messages['connection'];
};

/** A JSON-RPC response without its envelope. */
type JsonRpcReply = { readonly result: JsonMap } | { readonly error: JsonMap };

const METHOD_NOT_FOUND = -32_601;
const INVALID_PARAMS = -32_602;

const COMPLETE = { resultType: 'complete' };

const NO_METHOD = {
  error: {
    code: METHOD_NOT_FOUND,
    message: 'this task method does not exist in this MCP revision; use tasks/get',
  },
};

/**
 * Builds the result for a `tools/call` that was turned into this task. The status is always `working`, even for a
 * retry. Clients get the real status from `tasks/get`.
 */
function toCreated(context: MethodContext, task: Task): JsonRpcReply {
  const view = toView(context, task, undefined);
  if (context.dialect === 'extension') return { result: { resultType: 'task', ...view } };
  const text = toAcceptedText(task, context.tasks.clock.wallMs());
  return { result: { task: view, _meta: { 'io.modelcontextprotocol/model-immediate-response': text } } };
}

/** Executes a `tasks/...` method. Rejects with a Problem that is reported to the caller. */
async function callMethod(context: MethodContext, method: string, key: TaskKey): Promise<JsonRpcReply> {
  const { tasks, dialect, connection } = context;
  switch (`${dialect} ${method}`) {
    case 'core tasks/get':
    case 'extension tasks/get':
      return describe(context, await tasks.get(key));
    case 'core tasks/result': {
      const reply = await replyOf(tasks, await tasks.watch(key, connection, Number.POSITIVE_INFINITY));
      if ('error' in reply) return reply;
      const _meta = {
        ...mapAt(reply.result._meta),
        'io.modelcontextprotocol/related-task': { taskId: key.id },
      };
      return { result: { ...reply.result, _meta } };
    }
    case 'core tasks/cancel':
      if (!isOpen(await tasks.get(key)))
        throw new Problem('INVALID', 'cannot cancel a task that has already ended');
      return describe(context, await tasks.cancel(key));
    case 'extension tasks/cancel':
      await tasks.cancel(key);
      return { result: COMPLETE };
    case 'extension tasks/update':
      // Flyball never requests input, so any input is unrequested and must be ignored.
      await tasks.get(key);
      return { result: COMPLETE };
    default:
      return NO_METHOD;
  }
}

function toErrorReply(problem: Problem): JsonRpcReply {
  const code = problem.code === 'INVALID' ? INVALID_PARAMS : INTERNAL_ERROR;
  const denial = toTaskDenial(problem);
  if (denial === undefined) return { error: { code, message: problem.message } };
  return { error: { code, message: toTaskMessage(denial), data: toBackpressure(denial, UNRECORDED) } };
}

async function describe(context: MethodContext, task: Task): Promise<JsonRpcReply> {
  const reply = isOpen(task) ? undefined : await replyOf(context.tasks, task);
  const view = toView(context, task, reply);
  if (context.dialect === 'core') return { result: view };
  return { result: { ...COMPLETE, ...view, ...(task.state !== 'cancelled' && reply) } };
}

/** Returns a finished task's result, as the JSON-RPC response to the call that started it. */
async function replyOf({ records }: Tasks, task: Task): Promise<JsonRpcReply> {
  const { reason, executed, result: head } = task;
  const toError = (message: string): JsonRpcReply => ({
    error: { code: INTERNAL_ERROR, message, data: { reason, executed, status: head?.status } },
  });
  const body = await records.body(task);
  if (head !== undefined && body === undefined) return toError(new TaskProblem('result-lost').message);
  const message = body && parseExact(body);
  const [result, error] = [mapAt(message, 'result'), mapAt(message, 'error')];
  if (result !== undefined) return { result };
  return typeof error?.code === 'number'
    ? { error }
    : toError(toStatusMessage(task, records.storage.isDurable));
}

function toView({ tasks, dialect }: MethodContext, task: Task, reply: JsonRpcReply | undefined): JsonMap {
  const nowMs = tasks.clock.wallMs();
  // MCP measures the TTL from the task's creation.
  const ttl = Math.max(0, (isOpen(task) ? nowMs : task.updatedMs) - task.createdMs) + task.ttlMs;
  const pollInterval = pollIntervalMs(task, nowMs);
  return {
    taskId: task.id,
    status: statusOf(task, reply),
    statusMessage: tasks.statusMessageOf(task),
    createdAt: new Date(task.createdMs).toISOString(),
    lastUpdatedAt: new Date(task.updatedMs).toISOString(),
    ...(dialect === 'core' ? { ttl, pollInterval } : { ttlMs: ttl, pollIntervalMs: pollInterval }),
  };
}

/**
 * A result with `isError` is `completed` in both dialects, because the official SDK does not fetch the result of a
 * `failed` task.
 */
function statusOf({ state }: Task, reply: JsonRpcReply | undefined): string {
  if (reply === undefined) return 'working';
  if (state === 'cancelled') return state;
  return 'result' in reply ? 'completed' : 'failed';
}

/** The task API variant: `core` for MCP revision 2025-11-25, and `extension` for later revisions. */
type TaskDialect = 'core' | 'extension';

const CORE_REVISION = '2025-11-25';

const EXTENSION = 'io.modelcontextprotocol/tasks';
const CLIENT_EXTENSIONS = ['_meta', 'io.modelcontextprotocol/clientCapabilities', 'extensions'];

const METHODS: Readonly<Record<TaskDialect, readonly string[]>> = {
  core: ['tasks/get', 'tasks/result', 'tasks/cancel'],
  extension: ['tasks/get', 'tasks/update', 'tasks/cancel'],
};

const NOT_DECLARED = {
  error: {
    code: -32_021,
    message: `the request must declare the extension ${EXTENSION} in its client capabilities`,
    data: { requiredCapabilities: { extensions: { [EXTENSION]: {} } } },
  },
};

/** Returns the dialect for an MCP-Protocol-Version header. Revisions are dates, so they compare as strings. */
function dialectOf(revision = ''): TaskDialect {
  return revision > CORE_REVISION ? 'extension' : 'core';
}

function requestsTask({ params }: McpMessage, dialect: TaskDialect): boolean {
  return mapAt(params, ...(dialect === 'core' ? ['task'] : [...CLIENT_EXTENSIONS, EXTENSION])) !== undefined;
}

/** Whether the request needs the tasks extension but does not declare support for it. */
function lacksExtension(request: McpMessage): boolean {
  const { method, params } = request;
  const listens =
    method === 'subscriptions/listen' && listOf(mapAt(params.notifications)?.taskIds).length > 0;
  return (listens || METHODS.extension.includes(method)) && !requestsTask(request, 'extension');
}

/** Rewrites a call as if its client did not support tasks. */
export function withoutTask(request: Buffer): Buffer {
  return editJson(request, ({ params }) => {
    delete mapAt(params)?.task;
    delete mapAt(params, ...CLIENT_EXTENSIONS)?.[EXTENSION];
  });
}

/** Adds the tasks capability to the result of `initialize` or `server/discover`. */
export function offerTasks(response: Buffer): Buffer {
  return editJson(response, ({ result }) => {
    const capabilities = mapAt(result, 'capabilities');
    const revision = mapAt(result)?.protocolVersion;
    if (capabilities === undefined) return;
    if (revision === undefined) addPath(capabilities, ['extensions', EXTENSION]);
    if (revision !== CORE_REVISION) return;
    addPath(capabilities, ['tasks', 'cancel']);
    addPath(capabilities, ['tasks', 'requests', 'tools', 'call']);
  });
}

/** Marks the long-running tools in the result of `tools/list`. */
export function markLongTools(response: Buffer, isLong: (tool: string) => boolean): Buffer {
  return editJson(response, ({ result }) => {
    const tools = mapAt(result)?.tools;
    for (const tool of Array.isArray(tools) ? tools.map((each) => mapAt(each)) : [])
      if (typeof tool?.name === 'string' && isLong(tool.name))
        tool.execution = { ...mapAt(tool.execution), taskSupport: 'optional' };
  });
}

function addPath(map: JsonMap, [key, ...rest]: readonly string[]): void {
  if (key === undefined) return;
  const inner = mapAt(map, key) ?? {};
  map[key] = inner;
  addPath(inner, rest);
}
