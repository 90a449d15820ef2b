// Identifies the agent that makes a request, and on whose behalf. Also reads the client's timeout and retry count from
// its headers.

import { type Call, UNKNOWN, UNREADABLE_MODEL } from '../../../core/call/call.ts';
import type { Delegation } from '../../../core/call/delegation.ts';
import { toolOfPath } from '../../../core/call/tool-name.ts';
import type { HoldPolicy } from '../../../core/chain/hold-policy.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { type Client, clientOfCall, OPENCLAW } from '../../../lib/agent-env/clients.ts';
import type { CallContext } from '../../call/call-context.ts';
import type { CallTrace } from '../../call/call-tracing.ts';
import { approvalWaitBoundMs, budgetWaitBoundMs, holdBoundMs, MAX_HOLD_MS } from '../../call/deadline.ts';
import { identityInvalid, malformed } from '../../call/denials.ts';
import { CLIENT_HEADER, type HeaderRoles, LANGUAGE_HEADER } from '../../identity/header-roles.ts';
import { agentOf, cleanId, userOf } from '../../identity/identity.ts';
import { proveUser } from '../../identity/prove-user.ts';
import type { SubagentTree } from '../../identity/subagent-tree.ts';
import type { SidecarTokens, VerifiedUser } from '../../identity/user-tokens.ts';
import { clientOfInstructions, type OutlinedBody } from '../../protocol/instructions.ts';
import type { CallFacts, Service } from '../../protocol/protocol.ts';
import { sessionOf } from '../../protocol/session.ts';
import { isOnSubscription } from '../../protocol/subscriptions/credential.ts';
import { type OpenClawCall, readOpenClawCall } from '../../protocol/tool-calls/openclaw-request.ts';
import type { RequestHead } from '../../transport/http1/head.ts';
import type { HostProvider } from '../../upstream/host-provider.ts';
import { type RequestHeaders, readRequestHeaders } from './header-pass.ts';

const NO_TOOLS: readonly string[] = [];

/** Default call attributes for a request whose body is not read. */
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

/** The destination of a request, as far as it is known. */
type CalledTarget = Pick<Call, 'upstream' | 'origin' | 'method' | 'path'> & {
  readonly service: Pick<Service, 'sessionNames' | 'isSubscription'>;
  /** The provider at the upstream's address, which may differ from its service. */
  readonly host?: HostProvider | undefined;
};

/** What is known about a request apart from its headers. */
type RequestContent = {
  readonly facts: CallFacts;
  /** True if the route is billed, but the request's model and cost cannot be read. */
  readonly isUnreadable?: boolean;
  /** Estimated input; 0 for requests whose body is not read. */
  readonly inputTokens?: number;
};

/**
 * Resolves the delegating agents from a request's baggage. Calls `found` once, synchronously if possible. If `found`
 * receives a denial, the request must not be forwarded.
 */
export type FindDelegation = (
  baggage: string,
  found: (delegation: Delegation | undefined, denial?: Denial) => void,
) => void;

/** The sources used to identify callers on one port. */
export type CallerSources = {
  readonly userTokens: SidecarTokens;
  readonly headerRoles: HeaderRoles;
  readonly families: SubagentTree;
  readonly findDelegation: FindDelegation | undefined;
  /** Receives the `User-Agent` of each request. */
  readonly clientSeen?: ((userAgent: string | undefined) => void) | undefined;
};

type CallerContext = Pick<CallContext, 'workload' | 'governor'> & { readonly callers: CallerSources };

/** The agent and run specified in a request's URL. */
type NamedCaller = { readonly agent?: string | undefined; readonly run?: string | undefined };

/** The caller of one request. Exchanges, WebSockets and tunnels all start by calling `verify`. */
export class RequestCaller {
  /** The headers as the client sent them. */
  readonly headers: RequestHeaders;
  /** The call's trace, if the request is sampled. */
  trace: CallTrace | undefined;
  /**
   * Set once a body identifies the client as OpenClaw, so that later calls on the same WebSocket are recognized too.
   */
  openClaw: OpenClawCall | undefined;
  readonly #context: CallerContext;
  readonly #named: NamedCaller;
  readonly #authenticated: RequestHead['authenticated'];
  /** The client, as identified by the system instructions in the body. */
  #instructed: Client | undefined;
  #verified: VerifiedUser | undefined;
  #delegation: Delegation | undefined;

  constructor(
    context: CallerContext,
    request: Pick<RequestHead, 'fields' | 'authenticated'>,
    named: NamedCaller,
  ) {
    const { fields, authenticated } = request;
    this.#authenticated = authenticated;
    this.#context = context;
    this.#named = named;
    this.headers = readRequestHeaders(fields, context.callers.headerRoles, context.callers.userTokens.header);
  }

  get agent(): string {
    return agentOf(this.#context.workload, this.#named.agent).agent;
  }

  /** The calling program, if it needs special handling. */
  get client(): Client | undefined {
    return this.openClaw
      ? OPENCLAW
      : (this.#instructed ?? clientOfCall(this.headers.single.get(CLIENT_HEADER)));
  }

  /**
   * Resolves the request's user and delegating agents. Calls `done` once, when the limits of those agents are active.
   * If `done` gets a denial, the request must not be forwarded.
   *
   * `done` is called synchronously unless a new token must be verified or the control plane must be queried. In the
   * asynchronous case, the client may have disconnected in the meantime.
   */
  verify(done: (denial?: Denial) => void): void {
    const { userTokens, findDelegation } = this.#context.callers;
    const { repeated, single } = this.headers;
    if (repeated !== undefined) {
      const detail = `The ${repeated.name} header must not be repeated.`;
      done(repeated.role === 'identity' ? identityInvalid(detail) : malformed(detail));
      return;
    }
    proveUser(userTokens, single, this.#authenticated, (proof) => {
      if (proof.kind === 'verified') this.#verified = proof;
      const baggage = single.get('baggage');
      if (proof.kind === 'refused') done(identityInvalid(proof.detail));
      else if (baggage === undefined || findDelegation === undefined) done();
      else
        findDelegation(baggage, (delegation, denial) => {
          this.#delegation = delegation;
          if (delegation !== undefined) this.#context.governor.activatePayers(delegation);
          done(denial);
        });
    });
  }

  /** The values of the custom key parts that the current policies and stops use. */
  get keys(): Call['keys'] {
    return this.#context.governor.active.readKeys?.({
      claims: this.#verified?.claims,
      headers: this.headers.single,
    });
  }

  /** The agent, user and session, as far as they are known before the body is read. */
  namesAt({ sessionNames }: CalledTarget['service']): readonly (string | undefined)[] {
    const headers = this.headers.single;
    const session = sessionOf(sessionNames, headers, undefined);
    return [this.agent, this.#verified?.user, headers.get('flyball-user'), session];
  }

  /** Detects the client from the request body, for clients that cannot be identified by their headers. */
  recognize(request: OutlinedBody): void {
    const userAgent = this.headers.single.get(CLIENT_HEADER);
    this.#instructed ??= clientOfInstructions(userAgent, request);
    const found = readOpenClawCall(userAgent, request);
    if (found !== undefined) this.openClaw = { ...found, session: found.session ?? this.openClaw?.session };
  }

  /**
   * Builds a call, with every attribute sanitized. User and session come from headers or from the protocol's own body
   * fields.
   */
  identify({ upstream, origin, service, host, method, path }: CalledTarget, content: RequestContent): Call {
    const { facts, isUnreadable, inputTokens = 0 } = content;
    const { workload, callers, governor } = this.#context;
    const { agent, run } = this.#named;
    const headers = this.headers.single;
    const delegation = this.#delegation;
    const tools = facts.tools.length === 0 ? NO_TOOLS : facts.tools.map(cleanId);
    const caller = agentOf(workload, agent);
    const { user, userVerified, claimedUser } = userOf(
      workload,
      { verifiedUser: this.#verified?.user, said: headers.get('flyball-user') ?? facts.user },
      callers.userTokens.withoutToken,
    );
    // Use a different session from the calling agent's. The calling agent's messages may occupy all concurrency slots
    // of its own session.
    const served = delegation && `${delegation.payers[0].session}/${caller.agent}`;
    const said = sessionOf(service.sessionNames, headers, facts.session);
    const named = cleanId(said ?? served ?? this.openClaw?.session ?? run ?? workload.pod);
    const member = callers.families.memberOf(caller.agent, named, headers);
    const call: Call = {
      kind: facts.kind,
      tenant: workload.tenant,
      agent: caller.agent,
      agentAlias: caller.agentAlias,
      agentListed: caller.agentListed,
      user,
      userVerified,
      claimedUser,
      session: member?.session ?? named,
      run,
      client: this.client?.commands[0],
      subagent: member?.subagent,
      delegation,
      tool:
        facts.tool ??
        (facts.kind === 'HTTP' && !facts.isNamedInBody && path !== '' ? toolOfPath(tools) : tools[0]) ??
        UNKNOWN,
      toolNames: tools,
      isNamedInBody: facts.isNamedInBody,
      model: isUnreadable ? UNREADABLE_MODEL : cleanId(facts.model),
      upstream,
      origin,
      forwarded: this.#forwardedNames(service, facts, member?.session),
      pod: workload.pod,
      keys: this.keys,
      method,
      path,
      isSubscription: host?.provider.isSubscription || isOnSubscription(service, headers) || undefined,
      inputTokens,
      maxOutputTokens: facts.maxOutputTokens ?? 0,
      args: facts.args,
    };
    return governor.toolFacts.addTo(this.trace === undefined ? call : { ...call, trace: this.trace });
  }

  /** See `Call.forwarded`. `ofFamily` is the session of the caller's main agent, if that is known. */
  #forwardedNames(
    { sessionNames }: CalledTarget['service'],
    facts: CallFacts,
    ofFamily?: string,
  ): Call['forwarded'] {
    if (!this.#context.governor.hasOuter) return undefined;
    const headers = this.headers.single;
    const names = sessionNames.filter((name) => name !== 'flyball-session');
    const said = sessionOf(names, headers, facts.session);
    const isUnchanged = said !== undefined && said === sessionOf(sessionNames, headers, facts.session);
    return {
      user: facts.user,
      session: (isUnchanged ? ofFamily : undefined) ?? said ?? this.openClaw?.session,
    };
  }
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
 * Node's `fetch` times out after this long without a response, whatever timeout an SDK announces. Other languages have
 * no such limit.
 */
const FETCH_TIMEOUT_MS = 300_000;

/** Derives the hold policy from the timeout that the client announces, or else from the table of known clients. */
export function holdOf(
  service: Pick<Service, 'timeoutHeaders'>,
  headers: ReadonlyMap<string, string>,
): HoldPolicy {
  const announcedMs = clientTimeoutMs(service, headers);
  const userAgent = headers.get(CLIENT_HEADER);
  if (announcedMs < Number.POSITIVE_INFINITY) {
    const language = headers.get(LANGUAGE_HEADER);
    const mayUseFetch = language === undefined ? !/python/i.test(userAgent ?? '') : language === 'js';
    const isCutShort = announcedMs > FETCH_TIMEOUT_MS && mayUseFetch;
    const timeoutMs = isCutShort ? FETCH_TIMEOUT_MS : announcedMs;
    const maxApprovalWaitMs = approvalWaitBoundMs(timeoutMs);
    const maxBudgetWaitMs = budgetWaitBoundMs(timeoutMs);
    const maxHoldMs = holdBoundMs(announcedMs);
    return { maxHoldMs, hasKnownTimeout: true, prefersHold: true, maxApprovalWaitMs, maxBudgetWaitMs };
  }
  const {
    holdMs: maxExtendedHoldMs,
    prefersHold,
    timeoutMs = FETCH_TIMEOUT_MS,
  } = clientOfCall(userAgent) ?? {};
  const hasKnownTimeout = maxExtendedHoldMs !== undefined;
  const maxApprovalWaitMs = hasKnownTimeout ? approvalWaitBoundMs(FETCH_TIMEOUT_MS) : undefined;
  return {
    maxHoldMs: MAX_HOLD_MS,
    hasKnownTimeout,
    prefersHold,
    maxExtendedHoldMs,
    maxApprovalWaitMs,
    // An unknown client may never retry, so a denial is no better for it than a timeout.
    maxBudgetWaitMs: budgetWaitBoundMs(hasKnownTimeout ? timeoutMs : Number.POSITIVE_INFINITY),
  };
}

/**
 * How long a response that is not streamed stays silent. A keep-alive commits it to status 200, after which it cannot
 * end with a denial. The time outlasts a wait for approval, and ends before the client's timeout.
 */
export function patienceMs(
  service: Pick<Service, 'timeoutHeaders'>,
  headers: ReadonlyMap<string, string>,
): number {
  const { maxApprovalWaitMs, maxHoldMs } = holdOf(service, headers);
  if (maxApprovalWaitMs !== undefined) return maxApprovalWaitMs + maxHoldMs / 2;
  // An official SDK announces its timeout if it has one.
  return headers.has(LANGUAGE_HEADER) ? approvalWaitBoundMs(FETCH_TIMEOUT_MS) : 0;
}

/** The idle timeout for an upstream if the client announces no timeout. */
export const DEFAULT_IDLE_TIMEOUT_MS = 20 * 60_000;
const MAX_IDLE_TIMEOUT_MS = 24 * 60 * 60_000;

/**
 * Returns how long an upstream may take to start its response, or may pause within it, in milliseconds. This is the
 * client's timeout or the default, whichever is longer. A shorter client timeout is not applied, because the client
 * enforces it itself, and it may cover only the start of the response.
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
