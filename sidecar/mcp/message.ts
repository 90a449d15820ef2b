// Parses the JSON-RPC messages that an MCP client sends, for any revision and transport. Also reads the Streamable HTTP
// headers, but the decision to allow a call never relies on them.

import { foldKey } from '../../core/call/arguments.ts';
import { UNREADABLE_ARGS } from '../../core/call/call.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type { Steps } from '../../lib/runtime/slices.ts';
import { type JsonBody, readJson } from '../protocol/http/json-body.ts';
import { type RpcId, readIds } from '../protocol/http/json-rpc.ts';
import { rawJSON } from '../protocol/json/json.ts';
import { STEP_BYTES } from '../protocol/json/json-outline.ts';
import { type Fields, fieldValue } from '../transport/http1/fields.ts';

export type McpMessage = {
  /** The id of a request; undefined for notifications and responses, which get no reply. */
  readonly id: RpcId | undefined;
  /** For `notifications/cancelled`, the id of the request to cancel. */
  readonly cancels?: RpcId | undefined;
  /** The method name; '' for a response. */
  readonly method: string;
  /** The parameters; empty if the message has none. */
  readonly params: JsonMap;
  /** The tool and its arguments. Both are undefined unless the message is a tool call. */
  readonly tool: string | undefined;
  readonly args: JsonMap | undefined;
};

/** One message, or a batch of them (revision 2025-03-26). */
export type McpBody = { readonly isBatch: boolean; readonly messages: readonly McpMessage[] };

export type ReadMcp =
  | { readonly kind: 'mcp'; readonly body: McpBody }
  /** JSON that no server would interpret as an MCP message. */
  | { readonly kind: 'other' }
  /** A body that a server might parse differently from the sidecar. */
  | { readonly kind: 'unreadable' };

/** The maximum batch size. Each message in a batch needs a decision, and may get a reply of several kilobytes. */
export const MAX_BATCH = 100;

const MESSAGE_KEYS: ReadonlySet<string> = new Set(['jsonrpc', 'method', 'params']);
const RPC_KEYS: ReadonlySet<string> = new Set([...MESSAGE_KEYS, 'id', 'result', 'error']);
const CALL_KEYS: ReadonlySet<string> = new Set(['name', 'arguments']);
const EMPTY: JsonMap = {};

/** Methods for discovery, for maintaining the connection, and for tracking a call that was already counted. */
const FREE_METHOD =
  /^(?:|initialize|ping|server\/discover|logging\/setLevel|(?:tools|prompts|resources|resources\/templates)\/list|resources\/(?:un)?subscribe|subscriptions\/listen|(?:notifications|tasks)\/.+)$/;

/** Matches the string `tools/call` in any letter case, and with any JSON escapes. */
const CALL_METHOD = new RegExp(
  Array.from('"tools/call"', (letter) => {
    const codes = [letter, letter.toUpperCase()].map((each) => each.charCodeAt(0).toString(16));
    return `(?:\\\\?${letter}|\\\\u00(?:${codes.join('|')}))`;
  }).join(''),
  'i',
);
/** The length of `"tools/call"` if every character is escaped. */
const MAX_CALL_METHOD_LENGTH = 6 * '"tools/call"'.length;

/**
 * Reads the messages in a body. `json` is undefined if the body could not be parsed. Unknown methods and fields are
 * accepted.
 */
export function readMcp(json: JsonBody | undefined): ReadMcp {
  if (json === undefined) return { kind: 'unreadable' };
  const { value, repeatDepth } = json;
  const isBatch = Array.isArray(value);
  const items: readonly unknown[] = isBatch ? value : [value];
  if (!items.some(mayBeMessage)) return { kind: 'other' };
  const paramsDepth = isBatch ? 3 : 2;
  if (items.length > MAX_BATCH || repeatDepth <= paramsDepth) return { kind: 'unreadable' };
  const [ids, named] = [readIds(json), readIds(json, ['params', 'requestId'])];
  const messages = items.map((item, at) => toMessage(item, ids[at], named[at], Number.isFinite(repeatDepth)));
  return messages.every((message) => message !== undefined)
    ? { kind: 'mcp', body: { isBatch, messages } }
    : { kind: 'unreadable' };
}

/** Whether the message is exempt from all limits. */
export function isFree({ method }: McpMessage): boolean {
  return FREE_METHOD.test(method);
}

/**
 * Whether a message or batch has only JSON-RPC 2.0 fields. Any other field could be an argument to a plain HTTP tool.
 */
export function isOnlyRpc(value: unknown): boolean {
  return [value]
    .flat()
    .every(
      (item) =>
        isMap(item) &&
        item.jsonrpc === '2.0' &&
        ('method' in item || 'id' in item) &&
        Object.keys(item).every((key) => RPC_KEYS.has(key)),
    );
}

/** Whether a body that cannot be parsed contains the method name `tools/call`. */
export function* findToolCall(bytes: Buffer): Steps<boolean> {
  const findsCall = createCallDetector();
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    if (findsCall(bytes.subarray(at, at + STEP_BYTES))) return true;
    yield;
  }
  return false;
}

/** Returns a test of a body's successive pieces, which is true for a piece that completes the name `tools/call`. */
export function createCallDetector(): (piece: Buffer) => boolean {
  let before = '';
  return (piece) => {
    // Remove zero bytes, so that ASCII text looks the same in every Unicode encoding.
    const text = before + withoutZeros(piece).toString('latin1');
    before = text.slice(-MAX_CALL_METHOD_LENGTH);
    return CALL_METHOD.test(text);
  };
}

function withoutZeros(bytes: Buffer): Buffer {
  if (!bytes.includes(0)) return bytes;
  const kept = Buffer.allocUnsafe(bytes.length);
  let length = 0;
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) kept[length++] = bytes[at] ?? 0;
  return kept.subarray(0, length);
}

function mayBeMessage(item: unknown): boolean {
  return isMap(item) && ('jsonrpc' in item || Object.keys(item).some((key) => foldKey(key) === 'method'));
}

function toMessage(
  item: unknown,
  given: RpcId | undefined,
  named: RpcId | undefined,
  hasRepeats: boolean,
): McpMessage | undefined {
  if (!isMap(item) || hasLookAlike(item, MESSAGE_KEYS)) return undefined;
  const { method = '' } = item;
  if (typeof method !== 'string') return undefined;
  const id = method === '' ? undefined : given;
  const params = isMap(item.params) ? item.params : EMPTY;
  const cancels = method === 'notifications/cancelled' ? named : undefined;
  if (foldKey(method) !== 'tools/call')
    return { id, cancels, method, params, tool: undefined, args: undefined };
  if (typeof params.name !== 'string' || hasLookAlike(params, CALL_KEYS)) return undefined;
  const args = params.arguments ?? EMPTY;
  return { id, method, params, tool: params.name, args: isMap(args) && !hasRepeats ? args : UNREADABLE_ARGS };
}

function hasLookAlike(map: JsonMap, names: ReadonlySet<string>): boolean {
  return Object.keys(map).some((key) => !names.has(key) && names.has(foldKey(key)));
}

const OWN_HEADERS = ['mcp-protocol-version', 'mcp-session-id', 'mcp-method'];

/** Whether a request has a header that is specific to MCP. The first request of a session has none. */
export function hasMcpHeader(fields: Fields): boolean {
  return OWN_HEADERS.some((name) => fieldValue(fields, name) !== undefined);
}

/** Whether the request accepts an event stream. Every MCP client does, and so do some other clients. */
export function acceptsEvents(fields: Fields): boolean {
  return fieldValue(fields, 'accept')?.includes('text/event-stream') === true;
}

/** Whether the request resumes a stream, which may deliver the result of a call. */
export function resumesStream(fields: Fields): boolean {
  return fieldValue(fields, 'last-event-id') !== undefined;
}

/**
 * Whether the Mcp-Method or Mcp-Name header contradicts the body. This matters because an upstream gateway might route
 * by the headers.
 */
export function contradictsBody(fields: Fields, { messages }: McpBody): boolean {
  const method = fieldValue(fields, 'mcp-method');
  const name = fieldValue(fields, 'mcp-name')?.replace(/^=\?base64\?(.*)\?=$/, (_, encoded: string) =>
    Buffer.from(encoded, 'base64').toString(),
  );
  return messages.some((message) => differs(method, message.method) || differs(name, nameOf(message)));
}

/** The body value that the Mcp-Name header must match. */
function nameOf({ method, params, tool }: McpMessage): unknown {
  if (method.startsWith('tasks/')) return params.taskId;
  if (method === 'resources/read') return params.uri;
  return method === 'prompts/get' ? params.name : tool;
}

function differs(inHeader: string | undefined, inBody: unknown): boolean {
  return inHeader !== undefined && typeof inBody === 'string' && inHeader !== inBody;
}

export type JsonMap = Record<string, unknown>;

/**
 * JSON functions that preserve numbers, because ids and amounts may have more digits than a double. Node provides them,
 * but the ES2023 types do not.
 */
const ExactJson = JSON as unknown as {
  parse(text: string, revive: (key: string, value: unknown, context: { source: string }) => unknown): unknown;
  isRawJSON(value: unknown): boolean;
};

/**
 * Parses JSON without losing numeric precision. Returns undefined unless the bytes are a JSON object within the bounds
 * of `readJson`.
 */
export function parseExact(bytes: Buffer): JsonMap | undefined {
  // A reviver overflows the stack on deeply nested lists.
  if (readJson(bytes) === undefined) return undefined;
  return mapAt(
    ExactJson.parse(new TextDecoder().decode(bytes), (_, value, { source }) =>
      typeof value === 'number' && String(value) !== source ? rawJSON(source) : value,
    ),
  );
}

/** The object at this path of keys; undefined if there is none. */
export function mapAt(value: unknown, ...[key, ...rest]: readonly string[]): JsonMap | undefined {
  if (!isMap(value) || ExactJson.isRawJSON(value)) return undefined;
  return key === undefined ? value : mapAt(value[key], ...rest);
}

/**
 * Applies `edit` to a JSON object. Returns the same bytes if they are not an object or nothing changed. Never throws.
 */
export function editJson(bytes: Buffer, edit: (json: JsonMap) => void): Buffer {
  const json = parseExact(bytes);
  if (json === undefined) return bytes;
  const before = JSON.stringify(json);
  edit(json);
  const after = JSON.stringify(json);
  return after === before ? bytes : Buffer.from(after);
}
