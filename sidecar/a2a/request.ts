// Parses A2A requests and renders their denials. Supports versions 1.0 and 0.3, with the JSON-RPC and HTTP+JSON
// bindings.

import { isMap, mapOf } from '../../core/common/plain-value.ts';
import { toBackpressure } from '../../core/denial/backpressure.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { DENY_CLASS_RULES, httpStatusOf } from '../../core/denial/deny-class.ts';
import { toMessage } from '../../core/denial/message.ts';
import { ToolEndpoints } from '../front-ends/http/tool-protocol.ts';
import type { JsonBody } from '../protocol/http/json-body.ts';
import { INTERNAL_ERROR, type RpcId, readIds } from '../protocol/http/json-rpc.ts';
import type { DenialContext, HttpResponse } from '../protocol/protocol.ts';
import { renderDenial } from '../protocol/render-denial.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import type { RequestHead } from '../transport/http1/head.ts';

/**
 * The kind of an A2A request.
 * - send: sends a message, with or without streaming. This is the only operation that starts work at the agent.
 * - task: reads, watches or cancels one task.
 * - card: reads the agent card.
 * - list: lists tasks, or reads or deletes their notification settings.
 */
type A2aOperation = 'send' | 'task' | 'card' | 'list';

export type A2aRequest = {
  readonly operation: A2aOperation;
  readonly binding: 'JSONRPC' | 'HTTP+JSON';
  /** Whether the request uses A2A 0.3. */
  readonly isLegacy: boolean;
  /**
   * The interface URL, as a path relative to the upstream. For JSON-RPC it includes the query. For HTTP+JSON it
   * excludes the operation suffix.
   */
  readonly base: string;
  /** Whether the server is known to speak A2A at `base`. Set only for read requests. */
  readonly isOfEndpoint?: boolean;
  /** The id of a JSON-RPC request. */
  readonly id: RpcId | null;
  readonly contextId?: string | undefined;
  readonly tenant?: string | undefined;
  /** The skills that a message asks for, in lower case. */
  readonly skills?: readonly string[];
};

/** The request line and the `A2A-Version` header. `query` is either empty or starts with `?`. */
type A2aHead = {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly version: string | undefined;
};

/** The 1.0 and 0.3 method names of each operation. Only 0.3 names contain a slash. */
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

/**
 * The HTTP method and path suffix of each operation. The patterns for message paths are lenient, because servers also
 * route those paths leniently.
 */
const ROUTES: readonly (readonly [method: string, end: RegExp, operation: A2aOperation])[] = [
  ['POST', /\/message(?::|%3a)(?:send|stream)\/?$/i, 'send'],
  ['POST', /\/tasks\/[^/]+:(?:cancel|subscribe)$/, 'task'],
  ['GET', /\/tasks\/[^/]+$/, 'task'],
  ['GET', /\/(?:\.well-known\/agent(?:-card)?\.json|extendedAgentCard|v1\/card)$/, 'card'],
  ['GET', /\/tasks(?:\/[^/]+\/pushNotificationConfigs(?:\/[^/]+)?)?$/, 'list'],
  ['DELETE', /\/tasks\/[^/]+\/pushNotificationConfigs\/[^/]+$/, 'list'],
];

/** A valid id is short and has no control characters or lone surrogates. */
const ID = /^[^\p{Cc}\p{Cs}]{1,256}$/u;

export function toA2aHead({ method, fields }: RequestHead, path: string, query: string): A2aHead {
  return { method, path, query, version: fieldValue(fields, 'a2a-version') };
}

/**
 * Parses an HTTP+JSON request. Returns undefined if the path is not an A2A path. Non-A2A services may use the same
 * paths.
 */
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

/** Parses a JSON-RPC request. Returns undefined if the body is not an A2A request. */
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

/** Treats a POST with an unparseable body as a message, because the server might still accept it as one. */
export function toUnreadMessage({ path, query, version }: A2aHead): A2aRequest {
  return { operation: 'send', binding: 'JSONRPC', isLegacy: isLegacy(version), base: path + query, id: null };
}

/** Adds the values from `params` to the request. Servers that parse protobuf JSON accept both spellings of a field. */
export function withParams(request: A2aRequest, params: unknown): A2aRequest {
  if (!isMap(params)) return request;
  const message = params.message ?? params.request;
  const contextId = isMap(message) ? (message.contextId ?? message.context_id) : undefined;
  return {
    ...request,
    contextId: typeof contextId === 'string' && contextId !== '' ? contextId : undefined,
    tenant: toId(params.tenant),
    skills: [params, message].flatMap(skillsIn),
  };
}

/** A2A has no field that selects a skill, so agents read it from the metadata. */
const SKILL_KEY = /^skill(?:_?id)?$/i;

function skillsIn(holder: unknown): string[] {
  return Object.entries(mapOf(mapOf(holder).metadata)).flatMap(([key, value]) =>
    SKILL_KEY.test(key) ? (toId(value)?.toLowerCase() ?? []) : [],
  );
}

/** Returns the value if it is a valid id that can also be used in a URL, otherwise undefined. */
export function toId(value: unknown): string | undefined {
  return typeof value === 'string' && ID.test(value) ? value : undefined;
}

/** A request without a version defaults to 0.3. */
function isLegacy(version: string | undefined): boolean {
  return !version || version.startsWith('0');
}

/**
 * The known A2A endpoints. An endpoint becomes known when a server lists it in its agent card, or when it returns an
 * A2A response.
 */
export const ENDPOINTS = new ToolEndpoints();

/** Returns the endpoint for `base`. 0.3 clients append `/v1` to the URL in the card. */
export function toEndpoint(base: string): string {
  return base.replace(/(?:\/v1)?\/?$/, '');
}

const TYPE = 'type.googleapis.com/google.rpc.';

/**
 * Renders a denial as an A2A internal error, because A2A defines no rate limit error and the Python SDK drops the
 * message and data of unknown errors. The HTTP status depends on the denial class. The body is JSON of at most 2 KiB,
 * and echoes only the request id.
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
