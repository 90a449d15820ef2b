// The call that a request makes: who, what, how long its caller will wait, and how often it has asked before.

import { type Call, UNKNOWN, UNREADABLE_MODEL } from '../../core/call/call.ts';
import { clientOfCall } from '../../wire/clients.ts';
import type { CallRequest } from '../call/call-request.ts';
import { holdBoundMs, MAX_HOLD_MS, personWaitBoundMs } from '../call/hold-bound.ts';
import type { Families } from '../identity/families.ts';
import { CLIENT_HEADER } from '../identity/header-roles.ts';
import { agentOf, cleanId, userOf, type Workload } from '../identity/identity.ts';
import type { CallFacts, Service } from '../protocol/protocol.ts';
import { sessionOf } from '../protocol/session.ts';

const NO_TOOLS: readonly string[] = [];

/** Of a call whose body is not read. */
export const NOTHING_SAID: CallFacts = {
  kind: 'HTTP',
  model: '',
  tools: NO_TOOLS,
  args: undefined,
  user: undefined,
  session: undefined,
  maxOutputTokens: undefined,
  features: undefined,
};

/** Of a request that is denied before it is looked into. */
export const NO_CONTENT: RequestContent = {
  facts: NOTHING_SAID,
  isUnreadable: false,
  inputTokens: 0,
  verifiedUser: undefined,
};

/** Where a request goes, as far as it is known. */
export type CalledTarget = {
  readonly agent: string | undefined;
  readonly run?: string | undefined;
  readonly upstream: string;
  readonly service: Pick<Service, 'sessionNames'>;
  readonly method: string;
  readonly path: string;
};

/** What the request says beside its headers. */
export type RequestContent = {
  readonly facts: CallFacts;
  /** True for a paid route whose model and cost cannot be read. */
  readonly isUnreadable: boolean;
  /** Estimated input; 0 for requests whose body is not read. */
  readonly inputTokens: number;
  /** The user whom a signed token proves; undefined without one. */
  readonly verifiedUser: string | undefined;
};

/** The call, with every attribute cleaned. User and session come from headers first, then from the protocol's own fields. */
export function identify(
  { workload, families }: { readonly workload: Workload; readonly families: Families },
  headers: ReadonlyMap<string, string>,
  { agent, run, upstream, service, method, path }: CalledTarget,
  { facts, isUnreadable, inputTokens, verifiedUser }: RequestContent,
): Call {
  const tools = facts.tools.length === 0 ? NO_TOOLS : facts.tools.map(cleanId);
  const caller = agentOf(workload, agent);
  const { user, userVerified } = userOf(workload, {
    verifiedUser,
    said: headers.get('flyball-user') ?? facts.user,
  });
  const named = cleanId(sessionOf(service.sessionNames, headers, facts.session) ?? run ?? workload.pod);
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

/** After how long the client gives up, in milliseconds; Infinity where it does not say. */
export function patienceMs(
  { timeoutHeaders }: Pick<Service, 'timeoutHeaders'>,
  headers: ReadonlyMap<string, string>,
): number {
  const name = timeoutHeaders.find((each) => headers.has(each)) ?? '';
  const seconds = Number(headers.get(name) ?? Number.NaN);
  return seconds > 0 ? seconds * 1_000 : Number.POSITIVE_INFINITY;
}

/** After so long without an answer the `fetch` of Node gives up, whatever deadline an SDK on it announces. Python has no such limit. */
const FETCH_PATIENCE_MS = 300_000;

/** How long the call may be held, and for what: by its client's own deadline, else by the table of clients. */
export function holdOf(
  service: Pick<Service, 'timeoutHeaders'>,
  headers: ReadonlyMap<string, string>,
): Pick<CallRequest, 'maxHoldMs' | 'isPatient' | 'isHeldFirst' | 'patienceMs' | 'personWaitMs'> {
  const announcedMs = patienceMs(service, headers);
  const userAgent = headers.get(CLIENT_HEADER);
  if (announcedMs < Number.POSITIVE_INFINITY) {
    const isCutShort = announcedMs > FETCH_PATIENCE_MS && !/python/i.test(userAgent ?? '');
    const personWaitMs = personWaitBoundMs(isCutShort ? FETCH_PATIENCE_MS : announcedMs);
    return { maxHoldMs: holdBoundMs(announcedMs), isPatient: true, isHeldFirst: true, personWaitMs };
  }
  const { holdMs, isHeldFirst } = clientOfCall(userAgent) ?? {};
  const isPatient = holdMs !== undefined;
  const personWaitMs = isPatient ? personWaitBoundMs(FETCH_PATIENCE_MS) : undefined;
  return { maxHoldMs: MAX_HOLD_MS, isPatient, isHeldFirst, patienceMs: holdMs, personWaitMs };
}

/** The same for MCP, whose SDKs give up after 60 s. */
export const MCP_HOLD: ReturnType<typeof holdOf> = {
  maxHoldMs: holdBoundMs(60_000),
  isPatient: true,
  personWaitMs: personWaitBoundMs(60_000),
};

/** An upstream may be silent for so long where its caller does not say how long it waits. */
const USUAL_SILENCE_MS = 20 * 60_000;
const MAX_SILENCE_MS = 24 * 60 * 60_000;

/**
 * How long an upstream may take to begin its answer, and be silent in it, in milliseconds: as long as the client waits. One that waits
 * for a shorter time than usual leaves by itself, and may mean the beginning alone.
 */
export function silenceMs(
  service: Pick<Service, 'timeoutHeaders'>,
  headers: ReadonlyMap<string, string>,
): number {
  const patience = patienceMs(service, headers);
  return patience === Number.POSITIVE_INFINITY
    ? USUAL_SILENCE_MS
    : Math.min(Math.max(patience, USUAL_SILENCE_MS), MAX_SILENCE_MS);
}

/** How often an SDK has made the call before, by its own count; undefined where it does not say. */
export function repeatsOf(
  { repeatsHeader }: Pick<Service, 'repeatsHeader'>,
  headers: ReadonlyMap<string, string>,
): number | undefined {
  const repeats = Number.parseInt(headers.get(repeatsHeader) ?? '', 10);
  return repeats >= 0 ? repeats : undefined;
}
