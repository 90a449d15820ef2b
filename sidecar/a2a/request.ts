// Reads an A2A request: protocol 1.0 and 0.3, in the bindings JSON-RPC and HTTP+JSON.

import { isMap } from '../../core/common/plain-value.ts';
import type { JsonBody } from '../protocol/http/json-body.ts';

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
  readonly id: string | number | null;
  readonly contextId?: string | undefined;
  readonly tenant?: string | undefined;
};

/** The request line, and the header `A2A-Version`. A query is '' or starts with `?`. */
export type A2aHead = {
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
export function readRpcRequest({ path, query }: A2aHead, { value }: JsonBody): A2aRequest | undefined {
  if (!isMap(value)) return undefined;
  const operation = OPERATIONS.get(value.method);
  if (operation === undefined) return undefined;
  const id = typeof value.id === 'number' ? value.id : (toId(value.id) ?? null);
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
