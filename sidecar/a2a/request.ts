// Reads an A2A request and denies it: protocol 1.0 and 0.3, in the bindings JSON-RPC and HTTP+JSON.

import { isMap } from '../../core/common/plain-value.ts';
import { toBackpressure } from '../../core/denial/backpressure.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { DENY_CLASS_RULES, httpStatusOf } from '../../core/denial/deny-class.ts';
import { toMessage } from '../../core/denial/message.ts';
import { ToolEndpoints } from '../front-ends/http/tool-protocol.ts';
import type { JsonBody } from '../protocol/http/json-body.ts';
import { type RpcId, readIds } from '../protocol/http/json-rpc.ts';
import type { DenialContext, HttpResponse } from '../protocol/protocol.ts';
import { renderDenial } from '../protocol/render-denial.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import type { RequestHead } from '../transport/http1/head.ts';

/**
 * - send: a message, with or without a stream. Only this makes the agent work.
 * - task: reads, watches or cancels one task.
 * - card: reads the agent card.
 * - list: lists tasks, or reads or deletes the settings of their notifications.
 */
type A2aOperation = 'send' | 'task' | 'card' | 'list';

export type A2aRequest = {
  readonly operation: A2aOperation;
  readonly binding: 'JSONRPC' | 'HTTP+JSON';
  /** Protocol 0.3. */
  readonly isLegacy: boolean;
  /** The URL of the interface as a path below the upstream: with its query in JSON-RPC, without the operation else. */
  readonly base: string;
  /** For a read: the server is known to speak A2A at `base`. */
  readonly isOfEndpoint?: boolean;
  /** The id of a JSON-RPC request. */
  readonly id: RpcId | null;
  readonly contextId?: string | undefined;
  readonly tenant?: string | undefined;
};

/** The request line, and the header `A2A-Version`. A query is '' or starts with `?`. */
type A2aHead = {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly version: string | undefined;
};

/** By operation: its methods in 1.0, and in 0.3. Only the latter have a slash. */
const METHODS: Readonly<Record<A2aOperation, readonly string[]>> = {
  send: ['SendMessage', 'SendStreamingMessage', 'message/send', 'message/stream'],
  task: ['GetTask', 'CancelTask', 'SubscribeToTask', 'tasks/get', 'tasks/cancel', 'tasks/resubscribe'],
  card: ['GetExtendedAgentCard', 'agent/getAuthenticatedExtendedCard'],
  list: [
    'ListTasks',
    ...[
      'GetTaskPushNotificationConfig',
      'ListTaskPushNotificationConfigs',
      'DeleteTaskPushNotificationConfig',
    ],
    ...['get', 'list', 'delete'].map((verb) => `tasks/pushNotificationConfig/${verb}`),
  ],
};

const OPERATIONS = new Map(
  Object.entries(METHODS).flatMap(([operation, names]) =>
    names.map((name): [unknown, A2aOperation] => [name, operation as A2aOperation]),
  ),
);

/** The ends of paths, by HTTP method. A message is matched as leniently as servers route it. */
const ROUTES: readonly (readonly [method: string, end: RegExp, operation: A2aOperation])[] = [
  ['POST', /\/message(?::|%3a)(?:send|stream)\/?$/i, 'send'],
  ['POST', /\/tasks\/[^/]+:(?:cancel|subscribe)$/, 'task'],
  ['GET', /\/tasks\/[^/]+$/, 'task'],
  ['GET', /\/(?:\.well-known\/agent(?:-card)?\.json|extendedAgentCard|v1\/card)$/, 'card'],
  ['GET', /\/tasks(?:\/[^/]+\/pushNotificationConfigs(?:\/[^/]+)?)?$/, 'list'],
  ['DELETE', /\/tasks\/[^/]+\/pushNotificationConfigs\/[^/]+$/, 'list'],
];

/** Short, and without control characters or half of a surrogate pair. */
const ID = /^[^\p{Cc}\p{Cs}]{1,256}$/u;

export function toA2aHead({ method, fields }: RequestHead, path: string, query: string): A2aHead {
  return { method, path, query, version: fieldValue(fields, 'a2a-version') };
}

/** The request in the binding HTTP+JSON; undefined if its path is none of A2A. Other services have such paths too. */
export function readRestRequest({ method, path, version }: A2aHead): A2aRequest | undefined {
  for (const [routed, end, operation] of ROUTES) {
    const at = routed === method ? path.search(end) : -1;
    if (at >= 0)
      return {
        operation,
        binding: 'HTTP+JSON',
        isLegacy: isLegacy(version),
        base: path.slice(0, at),
        id: null,
      };
  }
  return undefined;
}

/** The request in the binding JSON-RPC; undefined if the body is not one of A2A. */
export function readRpcRequest({ path, query }: A2aHead, json: JsonBody): A2aRequest | undefined {
  const { value } = json;
  if (!isMap(value)) return undefined;
  const operation = OPERATIONS.get(value.method);
  if (operation === undefined) return undefined;
  const [given = ''] = readIds(json);
  const id = toId(typeof given === 'string' ? given : JSON.stringify(given)) === undefined ? null : given;
  const isLegacy = String(value.method).includes('/');
  return withParams({ operation, binding: 'JSONRPC', isLegacy, base: path + query, id }, value.params);
}

/** A POST whose body cannot be read, so that a server may find a message in it. */
export function toUnreadMessage({ path, query, version }: A2aHead): A2aRequest {
  return { operation: 'send', binding: 'JSONRPC', isLegacy: isLegacy(version), base: path + query, id: null };
}

/** The request with what its parameters say. Servers that parse protobuf JSON take both spellings of a field. */
export function withParams(request: A2aRequest, params: unknown): A2aRequest {
  if (!isMap(params)) return request;
  const message = params.message ?? params.request;
  const contextId = isMap(message) ? (message.contextId ?? message.context_id) : undefined;
  return {
    ...request,
    contextId: typeof contextId === 'string' && contextId !== '' ? contextId : undefined,
    tenant: toId(params.tenant),
  };
}

/** Undefined unless the value is a text that can be an id, in a URL too. */
export function toId(value: unknown): string | undefined {
  return typeof value === 'string' && ID.test(value) ? value : undefined;
}

/** A request without a version is one of 0.3. */
function isLegacy(version: string | undefined): boolean {
  return !version || version.startsWith('0');
}

/** Where servers have listed an endpoint in their card, or have responded in A2A. */
export const ENDPOINTS = new ToolEndpoints();

/** The endpoint of a `base`. Clients of 0.3 add `/v1` to the URL in the card. */
export function toEndpoint(base: string): string {
  return base.replace(/(?:\/v1)?\/?$/, '');
}

const INTERNAL_ERROR = -32_603;
const TYPE = 'type.googleapis.com/google.rpc.';

/**
 * A2A has no error for limits, and counts them among its internal errors. The Python SDK drops the message and the data
 * of any error that A2A does not name. The status is that of the deny class. The body is JSON of at most 2 KiB, and
 * quotes only the request's id.
 */
export function toA2aDenialResponse(
  request: A2aRequest,
  denial: Denial,
  context: DenialContext,
): HttpResponse {
  return renderDenial(denial, context, {
    status: httpStatusOf(denial),
    contentType: 'application/json',
    headers: [],
    toBody: (fitted) => toBody(request, fitted, context),
  });
}

function toBody(
  { binding, isLegacy, id }: A2aRequest,
  denial: Denial,
  context: DenialContext,
): Record<string, unknown> {
  const message = toMessage(denial);
  const flyball = toBackpressure(denial, context);
  if (isLegacy) {
    const error = { code: INTERNAL_ERROR, message, data: { flyball } };
    // In HTTP+JSON, the JavaScript SDK reads `code` and the Python SDK reads `type`.
    return binding === 'JSONRPC' ? { jsonrpc: '2.0', id, error } : { ...error, type: 'InternalError' };
  }
  const details = toDetails(flyball);
  if (binding === 'JSONRPC')
    return { jsonrpc: '2.0', id, error: { code: INTERNAL_ERROR, message, data: details, flyball } };
  const status = DENY_CLASS_RULES[denial.class].grpcCode;
  return { error: { code: httpStatusOf(denial), status, message, details, flyball } };
}

function toDetails(backpressure: ReturnType<typeof toBackpressure>): object[] {
  const { decisionId, reason, action, retryable, retryAfterMs } = backpressure;
  const metadata = {
    decisionId,
    reason,
    action,
    class: backpressure.class,
    retryable: String(retryable),
    ...(retryAfterMs !== null && { retryAfterMs: String(retryAfterMs) }),
  };
  const info = {
    '@type': `${TYPE}ErrorInfo`,
    reason: 'INTERNAL_ERROR',
    domain: 'a2a-protocol.org',
    metadata,
  };
  if (retryAfterMs === null) return [info];
  return [info, { '@type': `${TYPE}RetryInfo`, retryDelay: `${retryAfterMs / 1_000}s` }];
}
