// One request through the sidecar: read, decided, and then forwarded or answered by us.

import type { Call } from '../../core/call.ts';
import { createReportCost, createRequestCost, LEARNED } from '../../core/cost.ts';
import { hashString } from '../../core/hash-string.ts';
import type { Refusal } from '../../core/refusal.ts';
import { METERED_UNITS, UNIT_INDEX } from '../../core/unit.ts';
import { clientOfCall } from '../../wire/clients.ts';
import type { AllowedCall } from '../call/allowed-call.ts';
import { type Denial, deny } from '../call/deny.ts';
import type { OpenCall } from '../call/open-calls.ts';
import type { CallRequest } from '../call/pending-call.ts';
import { type CallsResult, PendingCalls } from '../call/pending-calls.ts';
import { identityInvalid, malformed, stopping } from '../call/refusals.ts';
import type { RepeatableCall } from '../call/refused-callers.ts';
import type { Messages } from '../http1/request-handler.ts';
import { proveUser, type UserProof } from '../identity/prove-user.ts';
import { ModelTurn } from '../model-tools/model-turn.ts';
import type { Splice } from '../protocol/body-splice.ts';
import { toMcpAnswer } from '../protocol/mcp/answer.ts';
import type { McpBody } from '../protocol/mcp/message.ts';
import type { Answer, CallFacts, Endpoint, RequestFacts, Route } from '../protocol/protocol.ts';
import { routeOf } from '../protocol/route.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { sendAnswer } from './answer-sender.ts';
import type { JobKey } from './background-jobs.ts';
import {
  holdOf,
  identify,
  MCP_HOLD,
  NO_CONTENT,
  NOTHING_SAID,
  type RequestContent,
  repeatsOf,
  silenceMs,
} from './caller.ts';
import { CLIENT_LIMITS, restoreKey } from './client-limits.ts';
import { EditedResponse } from './edited-response.ts';
import { type CallMeters, ForwardedCall } from './forwarded-call.ts';
import { Forwarding } from './forwarding.ts';
import { CLIENT_HEADER, forOtherBody, type RequestHeaders, readRequestHeaders } from './header-pass.ts';
import type { ProxyContext } from './http-proxy.ts';
import { bodyTooLarge } from './http-refusals.ts';
import { type ParsedBody, readParsedBody } from './parsed-body.ts';
import type { UpstreamTarget } from './target.ts';
import { ToolRequestReader } from './tool-request.ts';
import { askingForUsage, askUncompressed, toMcpTarget, toUpstreamRequest } from './upstream-request.ts';

const REQUEST_COST = createRequestCost();
const REPORT_COST = createReportCost();

/** What a request says. `body` is undefined where it is not read. */
type KnownFacts = Omit<RequestFacts, 'body'> & { readonly body: Buffer | undefined };

/** Of a request whose body is not read. The answer says by itself what it is. */
const NOT_READ: KnownFacts = {
  calls: [NOTHING_SAID],
  stream: false,
  background: false,
  body: undefined,
};

/** What is known of a request when its calls are decided. */
type ReadRequest = {
  readonly facts: KnownFacts;
  /** True where it may cost what cannot be read. */
  readonly isUnreadable?: boolean;
  /** Undefined where the answer is not read. */
  readonly endpoint?: Endpoint;
  /** The call in the background that this one asks about. */
  readonly job?: JobKey;
};

/** One call of a request, and who learns from its end. */
type MeteredRequest = { readonly request: CallRequest; readonly meters: CallMeters };

export class Exchange implements OpenCall {
  place = 0;
  /** Why we answered in the upstream's place; set before that answer is written. */
  refusal: Refusal | undefined;
  readonly #context: ProxyContext;
  #messages: Messages;
  #target: UpstreamTarget;
  readonly #upstream: Upstream;
  #headers: RequestHeaders;
  #verifiedUser: string | undefined;
  /** Undefined unless the request is MCP. */
  #mcp: McpBody | undefined;
  #pending: PendingCalls | undefined;
  #forwarding: Forwarding | undefined;
  /** Undefined unless the tool calls of a model's answer are decided. */
  #turn: ModelTurn | undefined;
  /** Undefined once nothing of it is left open. */
  #ended: (() => void) | undefined;

  constructor(context: ProxyContext, messages: Messages, target: UpstreamTarget, upstream: Upstream) {
    this.#context = context;
    this.#messages = messages;
    this.#target = target;
    this.#upstream = upstream;
    this.#headers = readRequestHeaders(
      messages.request.fields,
      context.headerRoles,
      context.userTokens.header,
    );
  }

  /** Who calls. */
  get agent(): string {
    return this.#target.agent ?? this.#context.workload.agent;
  }

  get isHeld(): boolean {
    return this.#pending?.isHeld === true || this.#turn?.isHeld === true;
  }

  /** Begins. `ended` is called once, when nothing of the call is left open. */
  start(ended: () => void): void {
    this.#ended = ended;
    this.#messages.response.on('close', () => this.#end('client-abort'));
    const { repeated, single } = this.#headers;
    if (repeated === undefined) proveUser(this.#context.userTokens, single, (proof) => this.#begin(proof));
    else this.#deny(repeatedHeader(repeated));
  }

  /** See `Forwarding.topUp`. */
  topUp(): void {
    this.#forwarding?.topUp();
    this.#turn?.response.tick();
  }

  /** The process is stopping: a call that is held is denied now, others may still end by themselves. */
  stopIfHeld(): void {
    this.#turn?.stop(stopping(this.#messages.connection.id));
    const denial = this.#pending?.stop(stopping(this.#messages.connection.id));
    if (denial !== undefined) this.#answer(denial);
  }

  /** Ends the call at once and settles what it used. */
  stop(): void {
    this.#end('shutdown');
    this.#messages.response.destroy();
  }

  #end(outcome: 'client-abort' | 'shutdown'): void {
    const ended = this.#ended;
    this.#ended = undefined;
    if (ended === undefined) return;
    this.#pending?.abandon();
    this.#turn?.close();
    if (this.#forwarding === undefined) ended();
    else this.#forwarding.end(outcome, ended);
  }

  /** Who calls is known as far as it will be. */
  #begin(proof: UserProof): void {
    // Verifying a token takes a moment, in which the caller may have gone.
    if (this.#ended === undefined) return;
    if (proof.kind === 'refused') {
      this.#deny(identityInvalid(proof.detail));
      return;
    }
    if (proof.kind === 'verified') this.#verifiedUser = proof.user;
    const route = routeOf(this.#upstream.service, this.#messages.request.method, this.#target.path);
    switch (route.kind) {
      case 'invalid':
        this.#deny(malformed(route.problem));
        return;
      case 'metered':
        this.#read(route.endpoint);
        return;
      case 'report':
        this.#ask(route);
        return;
      case 'free':
        this.#decide({ facts: NOT_READ });
        return;
      case 'unparsed':
        if (route.tools === undefined) this.#decide({ facts: NOT_READ, isUnreadable: route.paid });
        else this.#readTool(route.tools, route.paid);
    }
  }

  #readTool(pathNames: readonly string[], isUnreadable: boolean): void {
    const messages = this.#messages;
    const identify = (facts: CallFacts): Call =>
      this.#identify({ ...NO_CONTENT, facts, verifiedUser: this.#verifiedUser });
    const head = { messages, upstream: this.#upstream, target: this.#target, pathNames, identify };
    new ToolRequestReader(this.#context, head).read(({ calls, body, mcp, refusal, answer, edit }) => {
      if (this.#ended === undefined) return;
      this.#mcp = mcp;
      if (mcp !== undefined) this.#target = toMcpTarget(messages, this.#upstream, this.#target);
      if (edit !== undefined) {
        askUncompressed(this.#headers);
        const response = new EditedResponse(messages.response, edit, this.#context.maxBodyBytes);
        this.#messages = { ...messages, response };
      }
      if (refusal !== undefined) this.#deny(refusal);
      else if (answer !== undefined) sendAnswer(messages.response, answer);
      else this.#decide({ facts: { ...NOT_READ, calls, body }, isUnreadable });
    });
  }

  #read(endpoint: Endpoint): void {
    readParsedBody(this.#messages, endpoint, this.#context.maxBodyBytes, (parsed) => {
      if (this.#ended === undefined) return;
      if (parsed.kind === 'refused') this.#deny(parsed.refusal);
      else if (parsed.kind === 'parsed') this.#prepare(parsed, endpoint);
      else {
        this.#guard(this.#toTurn(endpoint, NOTHING_SAID, false));
        this.#decideUnread(parsed.body);
      }
    });
  }

  #prepare({ facts, decoded }: Extract<ParsedBody, { kind: 'parsed' }>, endpoint: Endpoint): void {
    const [said = NOTHING_SAID] = facts.calls;
    const turn = this.#toTurn(endpoint, said, false);
    const prepared = turn?.prepare(decoded, said, facts.background) ?? decoded;
    this.#guard(turn);
    if (prepared === decoded) this.#decide({ facts, endpoint });
    else if (Buffer.isBuffer(prepared)) this.#decideChanged(prepared, endpoint);
    else this.#deny(prepared);
  }

  /** Undefined where no rule looks at the tools of a model, and no call was ever withheld. */
  #toTurn(endpoint: Endpoint, facts: CallFacts, isFetched: boolean): ModelTurn | undefined {
    const { governor, withheld } = this.#context;
    if (endpoint.tools === undefined || (!governor.seesModelTools && withheld.isEmpty)) return undefined;
    const { response, connection } = this.#messages;
    return new ModelTurn(this.#context, endpoint.tools, {
      agent: this.agent,
      response,
      isFetched,
      toCaller: () => ({
        call: this.#identify({
          facts,
          isUnreadable: facts === NOTHING_SAID,
          inputTokens: 0,
          verifiedUser: this.#verifiedUser,
        }),
        hold: holdOf(this.#upstream.service, this.#headers.single),
        connection,
      }),
      ask: (body) => this.#decideChanged(body, endpoint),
      fail: (refusal) => {
        const denial = deny(this.#context, { call: this.#identify(NO_CONTENT), refusal });
        if (response.hasBegun) response.destroy();
        else sendAnswer(response, this.#toAnswer(denial));
      },
    });
  }

  #guard(turn: ModelTurn | undefined): void {
    if (!turn?.isGuarded) return;
    this.#turn = turn;
    this.#messages = { ...this.#messages, response: turn.response };
    askUncompressed(this.#headers);
  }

  /** A model call with a body of ours. */
  #decideChanged(body: Buffer, endpoint: Endpoint): void {
    if (this.#ended === undefined) return;
    this.#headers = forOtherBody(this.#headers);
    const parsed = endpoint.parseRequest(body);
    if (parsed.kind === 'parsed') this.#decide({ facts: parsed.facts, endpoint });
    else this.#deny(malformed(parsed.problem));
  }

  /** A model call whose body is too large to be read. It passes where no limit needs to know what it costs. */
  #decideUnread(body: Buffer | undefined): void {
    const read = { facts: { ...NOT_READ, body }, isUnreadable: true };
    const { request } = this.#meter(NOTHING_SAID, read);
    const preview = this.#context.governor.check({ ...request, callerHash: () => 0 });
    // What forbids it may hold only for what the body says, such as another model.
    if (preview.kind === 'refuse' && preview.refusal.class === 'FORBIDDEN')
      this.#deny(bodyTooLarge(this.#context.maxBodyBytes));
    else this.#decide(read);
  }

  /** Asks about a call that may go on in the background. */
  #ask({ endpoint, id }: Extract<Route, { kind: 'report' }>): void {
    const job = { upstream: this.#upstream.name, agent: this.agent, id };
    this.#guard(this.#toTurn(endpoint, NOTHING_SAID, true));
    this.#decide({ facts: NOT_READ, ...(this.#context.jobs.isOpen(job) && { endpoint, job }) });
  }

  #decide(read: ReadRequest): void {
    const calls = read.facts.calls.map((facts) => this.#meter(facts, read));
    this.#pending = new PendingCalls(
      this.#context,
      calls.map(({ request }) => request),
      (result) => {
        if (result.kind === 'denied') this.#answer(result.denial);
        else this.#forward(read, result, calls);
      },
    );
    this.#pending.start();
  }

  #meter(facts: CallFacts, { facts: request, isUnreadable = false, job }: ReadRequest): MeteredRequest {
    const { meter, tools } = this.#context;
    const { service, isRegional } = this.#upstream;
    const headers = this.#headers.single;
    const [name] = facts.tools;
    const metered =
      facts.kind === 'LLM' ? meter.open(facts, { ...request, isRegional }, this.agent) : undefined;
    const tool = name === undefined ? undefined : tools.open(this.#target.upstream, name);
    const cost = tool?.cost ?? metered?.cost ?? (job === undefined ? REQUEST_COST : REPORT_COST);
    const inputTokens = cost[LEARNED + UNIT_INDEX.InputTokens] ?? 0;
    const call = this.#identify({ facts, isUnreadable, inputTokens, verifiedUser: this.#verifiedUser });
    const hold = this.#mcp ? MCP_HOLD : holdOf(service, headers);
    return {
      request: {
        call,
        cost,
        metering: isUnreadable ? 'unreadable' : (metered?.metering ?? 'complete'),
        maxHoldMs: hold.maxHoldMs,
        isPatient: hold.isPatient,
        isHeldFirst: hold.isHeldFirst,
        patienceMs: hold.patienceMs,
        output: metered?.output,
        isUnbounded: metered?.isUnbounded,
        toRepeatable: () => this.#toRepeatable(call, request.body),
      },
      meters: { metered, tool, isRefunded: facts.isRefunded },
    };
  }

  #identify(content: RequestContent): Call {
    const { agent, upstream, path } = this.#target;
    const { service } = this.#upstream;
    const target = { agent, upstream, service, method: this.#messages.request.method, path };
    return identify(this.#context.workload, this.#headers.single, target, content);
  }

  #forward(
    { facts, endpoint, job }: ReadRequest,
    { allowed, decisionId }: Extract<CallsResult, { kind: 'allowed' }>,
    calls: readonly MeteredRequest[],
  ): void {
    const cap = sentCapOf(facts, allowed);
    const keyPlace = this.#headers.single.get(CLIENT_LIMITS);
    if (keyPlace !== undefined) restoreKey(this.#headers.forwarded, keyPlace);
    const sent = {
      headers: this.#headers,
      body: facts.body,
      splices: cap?.splices ?? [],
      silenceMs: silenceMs(this.#upstream.service, this.#headers.single),
    };
    const request = toUpstreamRequest(this.#messages, this.#upstream, this.#target, sent);
    const splice = this.#needsUsage(allowed) ? facts.usageSplice : undefined;
    this.#forwarding = new Forwarding(this.#context, {
      messages: this.#messages,
      upstream: this.#upstream,
      target: this.#target,
      request,
      toAskingRequest: splice && (() => askingForUsage(request, sent, splice)),
      decisionId,
      // One for each, in their order.
      calls: allowed.map(
        (call, at) => new ForwardedCall(call, (calls[at] as MeteredRequest).meters, cap?.mostTokens),
      ),
      outputCap: cap?.tokens,
      isBackground: facts.background,
      showsLimits: keyPlace !== undefined,
      createReader: (head, usageSpliced) => {
        const reader = endpoint?.createUsageReader({ stream: facts.stream, usageSpliced }, head);
        return reader === undefined || job === undefined ? reader : this.#context.jobs.watch(job, reader);
      },
      toAnswer: (denial) => this.#toAnswer(denial),
    });
    this.#forwarding.start();
  }

  /** Whether a limit counts what only the usage of a stream tells, and the upstream is known to tell it or not known. */
  #needsUsage(allowed: readonly AllowedCall[]): boolean {
    if (this.#context.usageRefusers.has(this.#upstream)) return false;
    return allowed.some(({ chain }) =>
      (chain.whole ?? chain).rules.some(({ unit }) => METERED_UNITS.has(unit)),
    );
  }

  /** Denies what was never decided. */
  #deny(refusal: Refusal): void {
    this.#answer(deny(this.#context, { call: this.#identify(NO_CONTENT), refusal }));
  }

  #answer(denial: Denial): void {
    sendAnswer(this.#messages.response, this.#toAnswer(denial));
  }

  #toAnswer({ refusal, decisionId }: Denial): Answer {
    this.refusal = refusal;
    const { service } = this.#upstream;
    const attempt = 1 + (repeatsOf(service, this.#headers.single) ?? 0);
    const wallClockMs = this.#context.clock.wallMs();
    if (this.#mcp) return toMcpAnswer(this.#mcp, refusal, { decisionId, wallClockMs, attempt });
    const form = clientOfCall(this.#headers.single.get(CLIENT_HEADER))?.denials?.[refusal.class];
    return service.protocol.toAnswer(refusal, { decisionId, wallClockMs, attempt, form });
  }

  /** The call as it names its caller. The beginning and the length of a body stand for all of it. */
  #toRepeatable(call: Call, body: Buffer | undefined): RepeatableCall {
    // A tool stands for its call: the repeat of an MCP request has another id.
    const isByName = body === undefined || call.toolNames.length > 0;
    const content = isByName ? call.tool + call.path : body.toString('latin1', 0, 1_024) + body.length;
    const { service } = this.#upstream;
    // Nobody repeats a call with the key of another.
    const keys = service.keyHeaders.map((name) => this.#headers.single.get(name)).join('\n');
    return {
      digest: hashString(`${call.agent}\n${call.user}\n${call.session}\n${keys}\n${content}`),
      connection: this.#messages.connection,
      repeats: repeatsOf(service, this.#headers.single),
    };
  }
}

/** The cap that a strict limit left the model call of a request. */
type SentOutputCap = {
  /** As the body says it, for each answer. */
  readonly tokens: number;
  /** Of all answers. */
  readonly mostTokens: number;
  readonly splices: readonly Splice[];
};

function sentCapOf({ output }: KnownFacts, allowed: readonly AllowedCall[]): SentOutputCap | undefined {
  const cap = allowed.find(({ outputCap }) => outputCap !== undefined)?.outputCap;
  if (output === undefined || cap === undefined) return undefined;
  const tokens = Math.floor(cap / output.answers);
  return { tokens, mostTokens: tokens * output.answers, splices: output.toSplices(tokens) };
}

function repeatedHeader({ name, role }: NonNullable<RequestHeaders['repeated']>): Refusal {
  const detail = `The header ${name} must be sent once.`;
  return role === 'identity' ? identityInvalid(detail) : malformed(detail);
}
