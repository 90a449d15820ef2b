// Generates the sidecar's own responses to MCP clients, and edits the lists that MCP servers return. MCP clients throw
// on any non-2xx status, and show only results to the model. The sidecar never adds the `resources` capability to a
// server, because it would have to implement all of that capability's methods.

import { isMap } from '../../core/common/plain-value.ts';
import { type BackpressureContext, toBackpressure } from '../../core/denial/backpressure.ts';
import type { Denial } from '../../core/denial/denial.ts';
import { toMessage } from '../../core/denial/message.ts';
import { toToolResultText } from '../../core/denial/tool-result.ts';
import { malformed } from '../call/denials.ts';
import { toDenialResponse as toHttpResponse } from '../protocol/http/denial-response.ts';
import { applySplices, type Splice } from '../protocol/json/body-splice.ts';
import { parseJson } from '../protocol/json/json.ts';
import { JsonKeyTable } from '../protocol/json/json-keys.ts';
import { JsonScan } from '../protocol/json/json-scan.ts';
import type { DenialContext, HttpResponse } from '../protocol/protocol.ts';
import { RPC_UNRUN_CODES } from '../protocol/response/unrun-requests.ts';
import type { McpBody } from './message.ts';

/**
 * JSON-RPC error codes. The first is Flyball's code for a denial. The second means that the headers contradict the body
 * (MCP revision 2026-07-28).
 */
export const DENIED = 42_901;
const HEADER_MISMATCH = -32_020;

/**
 * Error codes that show that the tool did not run. In addition to the JSON-RPC codes, MCP defines codes for a header
 * mismatch, a missing capability and an unknown revision.
 */
export const MCP_UNRUN_CODES = [...RPC_UNRUN_CODES, HEADER_MISMATCH, -32_021, -32_022, DENIED];

const JSON_TYPE = ['content-type', 'application/json'] as const;

const IN_BATCH =
  'This call was sent in a batch that failed as a whole, so this reason may apply to another call. Send the calls one at a time.';

export const HEADERS_DIFFER = malformed(
  'The Mcp-Method and Mcp-Name headers must match the method in the body and its tool, task, prompt or resource.',
);

/**
 * The response to a listen-only request that cannot be served yet. The stream ends immediately, and the client
 * reconnects a second later.
 */
export const LISTEN_LATER: HttpResponse = {
  status: 200,
  headers: [['content-type', 'text/event-stream']],
  body: 'retry: 1000\n\n',
};

/**
 * Denies every request in a body. A tool call gets a result with `isError` set, and any other request gets a JSON-RPC
 * error. If the body has no requests, the response uses the problem details format.
 */
export function toMcpDenialResponse(mcp: McpBody, denial: Denial, context: DenialContext): HttpResponse {
  const plain = toHttpResponse(denial, context);
  const body = toMcpDenial(mcp, denial, context);
  if (body === undefined) return plain;
  return {
    status: denial === HEADERS_DIFFER ? 400 : 200,
    headers: [JSON_TYPE, ...plain.headers.filter(([name]) => name !== JSON_TYPE[0])],
    body,
  };
}

/** The JSON-RPC message that denies every request in a body, or undefined if it has no requests. */
export function toMcpDenial(
  { isBatch, messages }: McpBody,
  denial: Denial,
  context: BackpressureContext,
): string | undefined {
  const requests = messages.filter(({ id }) => id !== undefined);
  if (requests.length === 0) return undefined;
  const isMismatch = denial === HEADERS_DIFFER;
  const data = toBackpressure(denial, context);
  const error = { code: isMismatch ? HEADER_MISMATCH : DENIED, message: toMessage(denial), data };
  const text = toToolResultText(denial) + (messages.length > 1 ? `\n${IN_BATCH}` : '');
  // Put the data in `_meta`, because clients validate `structuredContent` against the tool's schema, even for errors.
  const result = { ...toErrorResult(text), _meta: { 'flyball.dev/backpressure': data } };
  const responses = requests.map(({ id, tool, params }) => {
    if (tool === undefined || isMismatch) return { jsonrpc: '2.0', id, error };
    return {
      jsonrpc: '2.0',
      id,
      ...(acceptsToolResult(params) ? { result } : { error: { ...error, message: text } }),
    };
  });
  return JSON.stringify(isBatch ? responses : responses[0]);
}

/**
 * Whether the client accepts a tool result. Returns false if the call requests a task (revision 2025-11-25), because
 * the client then accepts only a task or an error.
 */
export function acceptsToolResult(params: unknown): boolean {
  return !(isMap(params) && isMap(params.task));
}

/** The result of a tool call that failed. Revision 2026-07-28 requires `resultType`; earlier ones ignore it. */
export function toErrorResult(text: string): object {
  return { resultType: 'complete', isError: true, content: [{ type: 'text', text }] };
}

/** The limits resource, as it appears in `resources/list`. */
const LIMITS_RESOURCE = {
  uri: 'flyball://limits',
  name: 'flyball-limits',
  description: 'The rate limits and budgets of this agent, and what is left of each.',
  mimeType: 'application/json',
} as const;

/** Returns the response to a request that reads the limits resource, or undefined for any other request. */
export function toLimitsResponse(
  { isBatch, messages: [first] }: McpBody,
  limits: () => unknown,
): HttpResponse | undefined {
  const { uri, mimeType } = LIMITS_RESOURCE;
  if (isBatch || first?.id === undefined || first.method !== 'resources/read' || first.params.uri !== uri)
    return undefined;
  const contents = [{ uri, mimeType, text: JSON.stringify(limits()) }];
  const result = { resultType: 'complete', cacheScope: 'private', ttlMs: 0, contents };
  const body = JSON.stringify({ jsonrpc: '2.0', id: first.id, result });
  return { status: 200, headers: [JSON_TYPE, ['cache-control', 'no-store']], body };
}

const KEYS = new JsonKeyTable(['result', 'tools', 'resources', 'nextCursor', 'content']);
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
const QUOTE = 0x22;

/**
 * Results are recognized by shape, because on a resumed stream they arrive without their request. These are fields in
 * the results of `initialize`, `server/discover`, `tools/list` and `tools/call`.
 */
const RESULT_FIELDS = ['protocolVersion', 'supportedVersions', 'tools', 'content'];

type Item = {
  readonly start: number;
  readonly end: number;
  readonly value: Readonly<Record<string, unknown>>;
};

/** A JSON array. `end` is the offset of its closing bracket. */
type List = { readonly items: readonly Item[]; readonly end: number };

/** Whether this response can only come from an MCP server. False for a service that merely echoes the request. */
export function isMcpResult(bytes: Buffer): boolean {
  const messages = [parseJson(bytes)].flat();
  return (
    messages.length > 0 &&
    messages.every((message) => {
      if (!isMap(message) || message.jsonrpc !== '2.0' || 'method' in message) return false;
      const { result } = message;
      return isMap(result) && RESULT_FIELDS.some((field) => field in result);
    })
  );
}

/** Called for each listed tool. Returns true to hide it. */
type ToolFilter = (tool: string, annotations: unknown) => boolean;

/**
 * Removes hidden tools from a message or batch, and adds the limits resource to the last page of a resource list. All
 * other bytes are preserved. Returns the same buffer if nothing changes, or if the input cannot be parsed.
 */
export function editLists(bytes: Buffer, isHidden: ToolFilter): Buffer {
  const scan = new JsonScan(bytes);
  const splices: Splice[][] = [];
  const editMessage = (): void => {
    for (const key of keysOf(scan)) {
      if (key === 'result') splices.push(editResult(scan, isHidden));
      else scan.skip();
    }
  };
  if (scan.peek() === OPEN_ARRAY && scan.enterArray()) while (scan.nextItem()) editMessage();
  else editMessage();
  return scan.atEnd() ? applySplices(bytes, splices.flat()) : bytes;
}

function editResult(scan: JsonScan, isHidden: ToolFilter): Splice[] {
  const lists: { tools?: List; resources?: List } = {};
  let hasMore = false;
  let isOfCall = false;
  for (const key of keysOf(scan)) {
    hasMore ||= key === 'nextCursor' && scan.peek() === QUOTE;
    isOfCall ||= key === 'content';
    if ((key === 'tools' || key === 'resources') && scan.peek() === OPEN_ARRAY) lists[key] = readList(scan);
    else scan.skip();
  }
  if (isOfCall) return [];
  if (lists.tools !== undefined) return removeTools(lists.tools, isHidden);
  return lists.resources === undefined || hasMore ? [] : appendLimits(lists.resources);
}

/**
 * Yields each key of the next object, or undefined for an unknown key. The caller must consume each value. If the next
 * value is not an object, it is skipped.
 */
function* keysOf(scan: JsonScan): Generator<(typeof KEYS.names)[number] | undefined> {
  if (scan.peek() !== OPEN_OBJECT) scan.skip();
  else if (scan.enterObject()) while (scan.nextKey()) yield KEYS.names[scan.keyIn(KEYS)];
}

function readList(scan: JsonScan): List {
  const items: Item[] = [];
  scan.enterArray();
  while (scan.nextItem()) {
    const start = scan.pos;
    scan.skip();
    const value = parseJson(scan.bytes.subarray(start, scan.pos));
    items.push({ start, end: scan.pos, value: isMap(value) ? value : {} });
  }
  return { items, end: scan.pos - 1 };
}

function removeTools({ items }: List, isHidden: ToolFilter): Splice[] {
  const hidden = items.map(
    ({ value: { name, annotations } }) => typeof name === 'string' && isHidden(name, annotations),
  );
  const lastKept = hidden.lastIndexOf(false);
  return items.flatMap(({ start, end }, index) => {
    if (!hidden[index]) return [];
    // Remove one comma with each tool. This is normally the comma after it. For tools after the last one that is kept,
    // it is the comma before.
    const at = index < lastKept ? start : (items[index - 1]?.end ?? start);
    const to = index < lastKept ? (items[index + 1]?.start ?? end) : end;
    return [{ at, removedBytes: to - at, inserted: '' }];
  });
}

function appendLimits({ items, end }: List): Splice[] {
  if (items.some(({ value }) => value.uri === LIMITS_RESOURCE.uri)) return [];
  return [
    { at: end, removedBytes: 0, inserted: (items.length > 0 ? ',' : '') + JSON.stringify(LIMITS_RESOURCE) },
  ];
}
