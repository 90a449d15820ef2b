// Identifies the call that a request makes, and reads the client's timeout and retry count from its headers.

import { type Call, UNKNOWN, UNREADABLE_MODEL } from '../../core/call/call.ts';
import { clientOfCall } from '../../wire/clients.ts';
import type { CallRequest } from '../call/call-request.ts';
import { holdBoundMs, MAX_HOLD_MS, personWaitBoundMs } from '../call/hold-bound.ts';
import { CLIENT_HEADER } from '../identity/header-roles.ts';
import { agentOf, cleanId, userOf, type Workload } from '../identity/identity.ts';
import type { SubagentTree } from '../identity/subagent-tree.ts';
import type { CallFacts, Service } from '../protocol/protocol.ts';
import { sessionOf } from '../protocol/session.ts';

const NO_TOOLS: readonly string[] = [];

/** The facts of a call whose body is not read. */
export const NO_FACTS: CallFacts = {
  kind: 'HTTP',
  model: '',
  tools: NO_TOOLS,
  args: undefined,
  user: undefined,
  session: undefined,
  maxOutputTokens: undefined,
  features: undefined,
};

/** The content of a request that is denied before its body is read. */
export const NO_CONTENT: RequestContent = {
  facts: NO_FACTS,
  isUnreadable: false,
  inputTokens: 0,
  verifiedUser: undefined,
};

/** Where a request goes, as far as it is known. */
export type CalledTarget = {
  readonly agent: string | undefined;
  readonly run?: string | undefined;
  /** The session that the agent's instructions name. */
  readonly conversation?: string | undefined;
  readonly delegation?: Call['delegation'];
  readonly upstream: string;
  readonly service: Pick<Service, 'sessionNames'>;
  readonly method: string;
  readonly path: string;
};

/** What is known about a request apart from its headers. */
export type RequestContent = {
  readonly facts: CallFacts;
  /** True for a paid route whose model and cost cannot be read. */
  readonly isUnreadable: boolean;
  /** Estimated input; 0 for requests whose body is not read. */
  readonly inputTokens: number;
  /** The user that a signed token has verified; undefined without a token. */
  readonly verifiedUser: string | undefined;
};

/**
 * Builds the call, with every attribute sanitized. User and session come from headers or from the protocol's own body
 * fields.
 */
export function identify(
  { workload, families }: { readonly workload: Workload; readonly families: SubagentTree },
  headers: ReadonlyMap<string, string>,
  { agent, run, conversation, delegation, upstream, service, method, path }: CalledTarget,
  { facts, isUnreadable, inputTokens, verifiedUser }: RequestContent,
): Call {
  const tools = facts.tools.length === 0 ? NO_TOOLS : facts.tools.map(cleanId);
  const caller = agentOf(workload, agent);
  const { user, userVerified } = userOf(workload, {
    verifiedUser,
    said: headers.get('flyball-user') ?? facts.user,
  });
  // Not the payer's own session, whose slots the payer may fill with its messages.
  const served = delegation && `${delegation.payers[0].session}/${caller.agent}`;
  const said = sessionOf(service.sessionNames, headers, facts.session);
  const named = cleanId(said ?? served ?? conversation ?? run ?? workload.pod);
  const member = families.memberOf(caller.agent, named, headers);
  return {
    kind: facts.kind,
    tenant: workload.tenant,
    agent: caller.agent,
    agentListed: caller.agentListed,
    user,
    userVerified,
    session: member?.session ?? named,
    run,
    subagent: member?.subagent,
    delegation,
    tool: tools[0] ?? UNKNOWN,
    toolNames: tools,
    pathTool: facts.pathTool,
    model: isUnreadable ? UNREADABLE_MODEL : cleanId(facts.model),
    upstream,
    pod: workload.pod,
    method,
    path,
    inputTokens,
    maxOutputTokens: facts.maxOutputTokens ?? 0,
    args: facts.args,
  };
}

/** The client's timeout in milliseconds; Infinity if its headers state none. */
export function clientTimeoutMs(
  { timeoutHeaders }: Pick<Service, 'timeoutHeaders'>,
  headers: ReadonlyMap<string, string>,
): number {
  const name = timeoutHeaders.find((each) => headers.has(each)) ?? '';
  const seconds = Number(headers.get(name) ?? Number.NaN);
  return seconds > 0 ? seconds * 1_000 : Number.POSITIVE_INFINITY;
}

/**
 * Node's `fetch` times out after this long without a response, whatever timeout an SDK announces. Python has no such
 * limit.
 */
const FETCH_TIMEOUT_MS = 300_000;

/** How long the call may be held. The client's announced timeout decides, or else the table of known clients. */
export function holdOf(
  service: Pick<Service, 'timeoutHeaders'>,
  headers: ReadonlyMap<string, string>,
): Pick<CallRequest, 'maxHoldMs' | 'isPatient' | 'isHeldFirst' | 'patienceMs' | 'personWaitMs'> {
  const announcedMs = clientTimeoutMs(service, headers);
  const userAgent = headers.get(CLIENT_HEADER);
  if (announcedMs < Number.POSITIVE_INFINITY) {
    const isCutShort = announcedMs > FETCH_TIMEOUT_MS && !/python/i.test(userAgent ?? '');
    const personWaitMs = personWaitBoundMs(isCutShort ? FETCH_TIMEOUT_MS : announcedMs);
    return { maxHoldMs: holdBoundMs(announcedMs), isPatient: true, isHeldFirst: true, personWaitMs };
  }
  const { holdMs, isHeldFirst } = clientOfCall(userAgent) ?? {};
  const isPatient = holdMs !== undefined;
  const personWaitMs = isPatient ? personWaitBoundMs(FETCH_TIMEOUT_MS) : undefined;
  return { maxHoldMs: MAX_HOLD_MS, isPatient, isHeldFirst, patienceMs: holdMs, personWaitMs };
}

/** How long an MCP call may be held. MCP SDKs time out after 60 s. */
export const MCP_HOLD: ReturnType<typeof holdOf> = {
  maxHoldMs: holdBoundMs(60_000),
  isPatient: true,
  personWaitMs: personWaitBoundMs(60_000),
};

/** The idle timeout for an upstream if the client announces no timeout. */
export const DEFAULT_IDLE_TIMEOUT_MS = 20 * 60_000;
const MAX_IDLE_TIMEOUT_MS = 24 * 60 * 60_000;

/**
 * How long an upstream may take to start its response, or pause within it, in milliseconds. This is the client's
 * timeout, but at least the default. A client with a shorter timeout disconnects by itself, and its timeout may cover
 * only the start of the response.
 */
export function idleTimeoutMs(
  service: Pick<Service, 'timeoutHeaders'>,
  headers: ReadonlyMap<string, string>,
): number {
  const timeoutMs = clientTimeoutMs(service, headers);
  return timeoutMs === Number.POSITIVE_INFINITY
    ? DEFAULT_IDLE_TIMEOUT_MS
    : Math.min(Math.max(timeoutMs, DEFAULT_IDLE_TIMEOUT_MS), MAX_IDLE_TIMEOUT_MS);
}

/** The retry count that the SDK sends; undefined if it sends none. */
export function retryCountOf(
  { retryCountHeader }: Pick<Service, 'retryCountHeader'>,
  headers: ReadonlyMap<string, string>,
): number | undefined {
  const repeats = Number.parseInt(headers.get(retryCountHeader) ?? '', 10);
  return repeats >= 0 ? repeats : undefined;
}
