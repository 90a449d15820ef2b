// The A2A tool protocol. A message is still governed as a plain HTTP call to its path, so policies on that path
// continue to apply. Read requests are not charged.

import { type CallCost, STRENGTHS } from '../../core/call/cost.ts';
import { toolOfPath } from '../../core/call/tool-name.ts';
import { UNIT_INDEX } from '../../core/call/unit.ts';
import { isMap } from '../../core/common/plain-value.ts';
import type {
  ToolBody,
  ToolHead,
  ToolMessage,
  ToolProtocol,
  ToolRequest,
} from '../front-ends/http/tool-protocol.ts';
import type { JsonBody } from '../protocol/http/json-body.ts';
import type { CallFacts } from '../protocol/protocol.ts';
import { RPC_UNRUN_CODES, UnrunRequests } from '../protocol/response/unrun-requests.ts';
import type { TaskStorage } from '../tasks/store/task-records.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { type RelayContext, toRelay } from './agent-relay.ts';
import { type CardParts, toCardEdit } from './card.ts';
import { Delegations } from './delegations.ts';
import { RemoteTasks } from './remote-task.ts';
import {
  type A2aRequest,
  ENDPOINTS,
  readRestRequest,
  readRpcRequest,
  toA2aDenialResponse,
  toA2aHead,
  toEndpoint,
  toUnreadMessage,
  withParams,
} from './request.ts';

/** `sharedTasks` is the task storage of the control plane, if there is one. */
export type A2aParts = CardParts &
  Pick<RelayContext, 'governor' | 'clock'> & {
    readonly tasks: Tasks;
    readonly sharedTasks: TaskStorage | undefined;
  };

const WORD = /(?<![a-z])a2a(?![a-z])/i;
const PUBLIC_CARD = /\/\.well-known\/[^/]+$/;

/**
 * Error codes for a message that the agent did not accept. In addition to the JSON-RPC codes, A2A defines codes for an
 * unknown task, and for an unsupported notification, operation, content type, extension or version.
 */
const A2A_UNRUN_CODES = [...RPC_UNRUN_CODES, -32_001, -32_003, -32_004, -32_005, -32_008, -32_009];

export function createA2a(parts: A2aParts): ToolProtocol {
  const delegations = new Delegations(parts.sharedTasks, parts.clock);
  const context = { ...parts, delegations, remoteTasks: new RemoteTasks(parts.tasks) };
  return {
    needsBody: mayBeMessage,
    read: (head, body) => read(context, head, body),
    denialFormatOf: (request, path) => {
      const head = toA2aHead(request, path, '');
      if (head.version === undefined) return undefined;
      return (...denied) => toA2aDenialResponse(readRestRequest(head) ?? toUnreadMessage(head), ...denied);
    },
    findDelegation: (baggage, found) => delegations.verify(baggage, found),
  };
}

/**
 * The protocol for a run that has joined another sidecar. It only names a message for the run's own rules, because only
 * one sidecar can issue delegations and follow remote tasks.
 */
export const JOINED_A2A: ToolProtocol = {
  needsBody: () => false,
  read: (head, body) => {
    const request = parse(head, body?.json);
    if (request?.operation !== 'send') return undefined;
    return {
      calls: [factsOf(head, request, body)],
      message: { toDenialResponse: (...denied) => toA2aDenialResponse(request, ...denied) },
    };
  },
};

/** Like a later segment of the path, a skill can make a rule apply, but cannot allow the call. */
function factsOf(head: ToolHead, { skills = [] }: A2aRequest, body: ToolBody | undefined): CallFacts {
  const facts = head.toPlain(body);
  return { ...facts, tool: toolOfPath(facts.tools), tools: [...facts.tools, ...skills] };
}

/**
 * Whether the request might be an A2A message. Any POST qualifies if the upstream has a known A2A endpoint, or if its
 * name or URL contains "a2a".
 */
function mayBeMessage({ request, upstream, target, query }: ToolHead): boolean {
  if (request.method !== 'POST') return false;
  const head = toA2aHead(request, target.path, query);
  const isAgent = ENDPOINTS.has(upstream) || WORD.test(upstream.description || upstream.name);
  return isAgent || head.version !== undefined || readRestRequest(head)?.operation === 'send';
}

/**
 * Classifies the request. A message becomes an HTTP call to its path, with a session. A read request may be exempt from
 * limits.
 */
function read(context: RelayContext & CardParts, head: ToolHead, body?: ToolBody): ToolRequest | undefined {
  const request = parse(head, body?.json);
  if (request === undefined) return undefined;
  const facts = factsOf(head, request, body);
  const id = request.id ?? undefined;
  const unrun = new UnrunRequests([id], A2A_UNRUN_CODES);
  // Refund a rejected message only at a known A2A endpoint. Elsewhere, the request may be a plain call disguised as
  // A2A, and the error status may come from a tool that did run.
  const isUnrun = (status: number): boolean =>
    request.operation === 'send' &&
    ENDPOINTS.has(head.upstream, toEndpoint(request.base)) &&
    unrun.has(id, status);
  const message: ToolMessage = {
    onData: (data) => unrun.push(data),
    toDenialResponse: (...denied) => toA2aDenialResponse(request, ...denied),
    toCost: (cost) => toCost(request, cost),
    toRelay: (call) => toRelay(context, head, request, call),
  };
  const calls = isFree(head, request, facts) ? [] : [{ ...facts, session: request.contextId, isUnrun }];
  return { calls, message, edit: request.operation === 'card' ? toCardEdit(context, head) : undefined };
}

/**
 * Parses the request as A2A, if possible. `json` is undefined if there is no body, or it was not read or cannot be
 * parsed.
 */
function parse(
  { request, upstream, target: { path }, query }: ToolHead,
  json?: JsonBody,
): A2aRequest | undefined {
  const head = toA2aHead(request, path, query);
  const rest = readRestRequest(head);
  if (rest?.operation === 'send') return withParams(rest, json?.value);
  const isPost = request.method === 'POST';
  const rpc = isPost && json !== undefined ? readRpcRequest(head, json) : undefined;
  if (rpc?.operation === 'send') return rpc;
  const isAmbiguous = json === undefined || !isMap(json.value) || json.repeatDepth <= 2;
  if (isPost && isAmbiguous && ENDPOINTS.has(upstream, toEndpoint(path + query)))
    return toUnreadMessage(head);
  const found = rest ?? (isAmbiguous ? undefined : rpc);
  if (found === undefined) return undefined;
  const isOfEndpoint = ENDPOINTS.has(upstream, toEndpoint(found.base));
  // The path alone does not identify A2A, because other services also serve `/tasks`.
  return isOfEndpoint || head.version !== undefined || PUBLIC_CARD.test(path)
    ? { ...found, isOfEndpoint }
    : undefined;
}

/**
 * Whether the request is exempt from limits. A read is exempt if the server has confirmed the A2A endpoint, and no
 * policy names or forbids the path. Stops do not block such reads, because the client must be able to see its task end.
 * The public agent card is exempt even at an unconfirmed endpoint. Stops do block it, because it can be requested from
 * any server.
 */
function isFree(head: ToolHead, { operation, base, isOfEndpoint }: A2aRequest, facts: CallFacts): boolean {
  const isOwnCard = base === '' && head.query === '' && PUBLIC_CARD.test(head.target.path);
  if (operation === 'send' || !(isOwnCard || isOfEndpoint) || head.isPathNamed) return false;
  const call = head.identify(facts);
  if (!isOfEndpoint && head.governor.active.stopOf(call) !== undefined) return false;
  const chain = head.chainOf(call);
  return chain !== undefined && chain.forbiddenBy === undefined && chain.zeros.length === 0;
}

/** A read never uses a concurrency slot, because the task being read may occupy the last one. */
function toCost({ isOfEndpoint, operation }: A2aRequest, cost: CallCost): CallCost {
  if (!isOfEndpoint || operation === 'send') return cost;
  const less = Array.from(cost);
  for (const block of STRENGTHS) less[block + UNIT_INDEX.Concurrency] = 0;
  return less;
}
