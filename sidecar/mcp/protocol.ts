// The MCP tool protocol, which extracts the calls from a request's messages. If a call takes several rounds because it
// requests input, every round is counted. Otherwise a caller could avoid limits by marking any call as a follow-up
// round.

import { USUAL_MCP_PATH } from '../../core/call/mcp-path.ts';
import { namesOfTool } from '../../core/call/tool-name.ts';
import { UNIT_TABLE } from '../../core/call/unit.ts';
import type { HoldPolicy } from '../../core/chain/hold-policy.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { Steps } from '../../lib/runtime/slices.ts';
import type { RecordCapacityDenial } from '../call/capacity-denials.ts';
import { approvalWaitBoundMs, holdBoundMs } from '../call/deadline.ts';
import { malformed } from '../call/denials.ts';
import { NO_FACTS } from '../front-ends/http/caller.ts';
import {
  type ToolBody,
  ToolEndpoints,
  type ToolHead,
  type ToolMessage,
  type ToolProtocol,
  type ToolRequest,
} from '../front-ends/http/tool-protocol.ts';
import type { OwnRoutes } from '../observe/views/own-views.ts';
import { toCoding } from '../protocol/content-encoding.ts';
import { MAX_KEYS, mayBeJson, OTHER_CHARSET } from '../protocol/http/json-body.ts';
import { exactKeyOf, type RpcId } from '../protocol/http/json-rpc.ts';
import type { CallFacts } from '../protocol/protocol.ts';
import { UnrunRequests } from '../protocol/response/unrun-requests.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import {
  acceptsEvents,
  contradictsBody,
  createCallDetector,
  findToolCall,
  hasMcpHeader,
  isFree,
  isOnlyRpc,
  MAX_BATCH,
  type McpBody,
  type McpMessage,
  readMcp,
  resumesStream,
} from './message.ts';
import {
  editLists,
  HEADERS_DIFFER,
  isMcpResult,
  LISTEN_LATER,
  MCP_UNRUN_CODES,
  toLimitsResponse,
  toMcpDenialResponse,
} from './own-responses.ts';
import { toProgress } from './progress.ts';
import { stdioRouteOf } from './stdio-route.ts';
import { withMcpTasks } from './tasks.ts';

export type McpParts = {
  readonly own: Pick<OwnRoutes, 'limits'>;
  readonly maxBodyBytes: number;
  readonly recordCapacityDenial: RecordCapacityDenial;
};

/** How long an MCP call may be held. MCP SDKs time out after 60 s. */
export const MCP_HOLD: HoldPolicy = {
  maxHoldMs: holdBoundMs(60_000),
  hasKnownTimeout: true,
  maxApprovalWaitMs: approvalWaitBoundMs(60_000),
};

/**
 * Known MCP endpoints. Each is a path relative to the upstream's URL, including the query, because some servers route
 * by it.
 */
const ENDPOINTS = new ToolEndpoints();

const WORD = /(?<![a-z])mcp(?![a-z])/i;

const RECONNECT_HINT =
  'Until the server is recognized as an MCP server, rules on its URL path also apply: reconnect, or include "mcp" in the name of the upstream.';

/** An empty body. It is used for a GET that opens or resumes a stream, and for a DELETE that ends a session. */
const NO_MESSAGES: McpBody = { isBatch: false, messages: [] };

export function createMcp(parts: McpParts): ToolProtocol {
  return {
    needsBody: (head) => expectsMcp(head) || acceptsEvents(head.request.fields),
    needsWholeBody: mayBeMcp,
    read: (head, body) => read(parts, head, body),
    detectorOf: (head, { seen }) =>
      mayBeDenied(head) && (seen === undefined || mayBeJson(seen)) ? createCallDetector() : undefined,
    standInFor: (method, target) => stdioRouteOf(method, target, parts.recordCapacityDenial),
    withTasks: withMcpTasks,
  };
}

/**
 * Whether this is an MCP endpoint. It is recognized by the upstream's name or URL, or because it has returned an MCP
 * response before.
 */
function isEndpoint({ upstream, target: { path }, query }: ToolHead): boolean {
  const isNamed = (path === '/' || USUAL_MCP_PATH.test(path)) && WORD.test(upstream.description);
  return isNamed || ENDPOINTS.has(upstream, path + query);
}

function expectsMcp(head: ToolHead): boolean {
  return isEndpoint(head) || USUAL_MCP_PATH.test(head.target.path);
}

/**
 * Whether the request may be MCP. A POST may reach an MCP endpoint through a different spelling of its path.
 *
 * The JSON body of such a request is read completely before it is forwarded. So a call hangs if it goes to a plain HTTP
 * tool on the same upstream, and waits for the response before it finishes its request. That tool needs a separate
 * upstream, without `mcp` in its name or URL.
 */
function mayBeMcp(head: ToolHead): boolean {
  const { upstream, target, request } = head;
  if (expectsMcp(head) || hasMcpHeader(request.fields)) return true;
  return (
    request.method === 'POST' &&
    (ENDPOINTS.has(upstream) || WORD.test(`${upstream.description} ${target.path}`))
  );
}

function* read(parts: McpParts, head: ToolHead, body?: ToolBody): Steps<ToolRequest | undefined> {
  const { method, fields } = head.request;
  if (body === undefined) {
    const isOfSession =
      (method === 'GET' || method === 'DELETE') && (isEndpoint(head) || hasMcpHeader(fields));
    return isOfSession ? toRequest(parts, head, NO_MESSAGES) : undefined;
  }
  const mcp = readMcp(body.json);
  if (mcp.kind === 'mcp' && (expectsMcp(head) || hasMcpHeader(fields) || mcp.body.messages.some(isOnlyMcp)))
    return toRequest(parts, head, mcp.body, body);
  if (
    mcp.kind !== 'unreadable' ||
    !head.governor.active.hasEnforcedToolRules ||
    !(yield* mayHideCall(head, body))
  )
    return undefined;
  const denial = malformed(
    'The MCP message cannot be parsed, and a policy limits tools: send UTF-8 JSON-RPC with no duplicate fields, ' +
      `at most ${MAX_BATCH} messages, ${MAX_KEYS} keys and ${parts.maxBodyBytes} bytes (--max-body).`,
  );
  return { calls: [], denial };
}

/** Whether the message is specific to MCP. Other services use JSON-RPC too. */
function isOnlyMcp({ method, params, tool }: McpMessage): boolean {
  return (
    tool !== undefined || method === 'tools/list' || (method === 'initialize' && 'protocolVersion' in params)
  );
}

/** Whether an MCP server might find a tool call in a body that the sidecar cannot parse. */
function* mayHideCall(head: ToolHead, { seen, json }: ToolBody): Steps<boolean> {
  if (expectsMcp(head) || (mayBeDenied(head) && isDisguisedJson(head, seen))) return true;
  if (seen !== undefined && !mayBeJson(seen)) return false;
  if (seen !== undefined && (yield* findToolCall(seen))) return true;
  return json === undefined && mayBeMcp(head);
}

/** Whether a rule could deny a tool call in this request, if its server turned out to speak MCP. */
function mayBeDenied({ request, governor }: ToolHead): boolean {
  return request.method === 'POST' && governor.active.hasEnforcedToolRules;
}

/** Whether a server may decode the body as JSON, although its bytes cannot be searched for a call. */
function isDisguisedJson({ request: { fields } }: ToolHead, seen: Buffer | undefined): boolean {
  const type = fieldValue(fields, 'content-type') ?? 'json';
  const isEncoded =
    seen === undefined && toCoding(fieldValue(fields, 'content-encoding') ?? '') !== 'identity';
  return /json/i.test(type) && (isEncoded || OTHER_CHARSET.test(type));
}

function toRequest({ own }: McpParts, head: ToolHead, mcp: McpBody, body?: ToolBody): ToolRequest {
  const message = toMessage(head, mcp);
  if (contradictsBody(head.request.fields, mcp)) return { calls: [], message, denial: HEADERS_DIFFER };
  const ownResponse = toLimitsResponse(mcp, () => {
    const { user, userVerified, session, keys } = head.identify(NO_FACTS);
    return own.limits({
      agent: head.target.agent,
      verifiedUser: userVerified ? user : undefined,
      user,
      session,
      keys,
    });
  });
  if (ownResponse !== undefined) return { calls: [], message, ownResponse };
  const isKnown = isEndpoint(head);
  const edit = !isKnown || mayGetList(head, mcp) ? (bytes: Buffer) => editMessage(head, bytes) : undefined;
  if (!callsTool(mcp) && head.isPathNamed) return { calls: [head.toPlain(body)], message, edit };
  if (!isKnown && message.isListening && mustListenLater(head))
    return { calls: [], message, ownResponse: LISTEN_LATER };
  const unrun = new UnrunRequests(
    mcp.messages.map(({ id }) => id),
    MCP_UNRUN_CODES,
  );
  const calls = callsOf(head, mcp, unrun);
  return {
    calls: isKnown ? confirmedCallsOf(head, calls) : unconfirmedCallsOf(head, mcp, calls, body),
    message: callsTool(mcp) ? { ...message, onData: (data) => unrun.push(data) } : message,
    edit,
  };
}

function toMessage(head: ToolHead, mcp: McpBody): ToolMessage {
  const { method, fields } = head.request;
  const { isBatch, messages } = mcp;
  const only = messages.length === 1 ? messages[0] : undefined;
  const session = fieldValue(fields, 'mcp-session-id');
  // Requests can be identified only within a session, because different clients use the same ids.
  const nameOf = (id: RpcId | undefined): string | undefined =>
    id === undefined || session === undefined ? undefined : `${exactKeyOf(id)} ${session}`;
  return {
    toDenialResponse: (denial, context) => toMcpDenialResponse(mcp, denial, context),
    toErrorEvent: (body) => `event: message\ndata: ${body}\n\n`,
    hold: MCP_HOLD,
    traced: only && { protocol: 'mcp', method: only.method, meta: only.params._meta },
    hasOwnId: true,
    toProgress: () => (messages.every(isFree) ? undefined : toProgress(head, mcp)),
    // Requests in a batch cannot be cancelled, because they share one response.
    name: isBatch ? undefined : nameOf(only?.id),
    cancels: messages.flatMap(({ cancels }) => nameOf(cancels) ?? []),
    // A resumed stream may deliver a call's result.
    isListening:
      !isBatch && (method === 'GET' ? !resumesStream(fields) : only?.method === 'subscriptions/listen'),
  };
}

function callsTool({ messages }: McpBody): boolean {
  return messages.some(({ tool }) => tool !== undefined);
}

function callsOf(head: ToolHead, { messages }: McpBody, unrun: UnrunRequests): CallFacts[] {
  return messages
    .filter((message) => !isFree(message))
    .map(({ id, tool, args }) =>
      tool === undefined
        ? NO_FACTS
        : { ...factsOf(head, tool, args), isUnrun: (status) => unrun.has(id, status) },
    );
}

/**
 * If no policies are loaded, the tool list cannot be filtered. Even an exempt request then goes through admission, and
 * is denied.
 */
function confirmedCallsOf(head: ToolHead, calls: CallFacts[]): CallFacts[] {
  return calls.length === 0 && head.governor.active.policies.revision === 0 ? [NO_FACTS] : calls;
}

/** Until the server has returned an MCP response, the request may be a plain HTTP tool call, so it is never exempt. */
function unconfirmedCallsOf(head: ToolHead, mcp: McpBody, calls: CallFacts[], body?: ToolBody): CallFacts[] {
  const isUsual = isUsualRequest(head, body);
  const isRefunded = (): boolean => isEndpoint(head);
  if (callsTool(mcp))
    return isUsual
      ? calls
      : [...calls, { ...head.toPlain(body), isRefunded, httpFallbackReason: RECONNECT_HINT }];
  // Do not match the path against a tool allowlist, because an allowlist names the server's tools and not its path.
  const first = isUsual && head.isRestricted(head.plain) ? NO_FACTS : head.toPlain(body);
  return calls.length === 0 ? [{ ...first, isRefunded }] : [first, ...calls.slice(1)];
}

/** Whether the path and the body are exactly what an MCP client sends. */
function isUsualRequest({ request: { method, fields }, target }: ToolHead, body?: ToolBody): boolean {
  if (!USUAL_MCP_PATH.test(target.path)) return false;
  if (body === undefined) return method === 'GET' && resumesStream(fields);
  return method === 'POST' && isOnlyRpc(body.json?.value);
}

/**
 * Whether a listen-only request must be retried later. This is the case if treating it as a plain call would deny it,
 * or would block its session's other calls while it is open.
 */
function mustListenLater(head: ToolHead): boolean {
  if (!hasMcpHeader(head.request.fields)) return false;
  const rules = head.chainOf(head.identify(head.plain))?.rules ?? [];
  return head.isRestricted(head.plain) || rules.some(countsRunning);
}

function countsRunning({ unit, shadow }: LimitRule): boolean {
  return !shadow && (unit === 'Concurrency' || UNIT_TABLE[unit].measure === 'time');
}

function factsOf({ upstream, plain }: ToolHead, tool: string, args?: McpMessage['args']): CallFacts {
  const tools = namesOfTool(tool, upstream.name);
  if (upstream.isStdio) return { ...NO_FACTS, kind: 'Tool', tools, args };
  return { ...NO_FACTS, tools: [...tools, ...plain.tools], isNamedInBody: true, args };
}

function mayGetList({ upstream, request }: ToolHead, { messages }: McpBody): boolean {
  if (upstream.isStdio) return true;
  if (messages.length === 0) return resumesStream(request.fields);
  return messages.some(({ method }) => method === 'tools/list' || method === 'resources/list');
}

function editMessage(head: ToolHead, bytes: Buffer): Buffer {
  if (!isEndpoint(head) && isMcpResult(bytes))
    ENDPOINTS.confirm(head.upstream, head.target.path + head.query);
  return editLists(bytes, (tool, annotations) => {
    const facts = factsOf(head, tool);
    if (isDestructive(annotations)) head.governor.toolFacts.markDestructive(head.identify(facts));
    head.governor.toolFacts.onListed?.(head.identify(facts));
    return head.isRestricted(facts);
  });
}

/** MCP defines `destructiveHint` only for tools that write, and some SDKs set it on every tool by default. */
function isDestructive(annotations: unknown): boolean {
  const { destructiveHint, readOnlyHint } = mapOf(annotations);
  return destructiveHint === true && readOnlyHint !== true;
}
