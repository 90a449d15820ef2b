// One request through the sidecar: read, decided, and then forwarded or answered by us.

import type { Call } from '../../core/call/call.ts';
import { subjectOf } from '../../core/call/subject.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import { denyStopped } from '../../core/stop/stop.ts';
import type { CallContext } from '../call/call-context.ts';
import { identityInvalid, malformed, stopping } from '../call/denials.ts';
import { deny, type RecordedDenial } from '../call/deny.ts';
import type { OpenCall } from '../call/open-calls.ts';
import { PendingCalls } from '../call/pending-calls.ts';
import { NO_BYTES } from '../http1/body-piece.ts';
import type { Messages } from '../http1/request-handler.ts';
import { proveUser, type UserProof } from '../identity/prove-user.ts';
import { ModelTurn } from '../model-tools/model-turn.ts';
import type { Answer, CallFacts, Endpoint, RequestFacts, Route } from '../protocol/protocol.ts';
import { routeOf } from '../protocol/route.ts';
import { sendAnswer } from '../response/answer-sender.ts';
import { InterruptibleResponse } from '../response/interruptible-response.ts';
import { JudgedCall } from '../runaways/judged-call.ts';
import { RepeatedCall } from '../runaways/repeated-call.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { createForwarding, needsUsage } from './allowed-request.ts';
import { holdOf, NO_CONTENT, NOTHING_SAID } from './caller.ts';
import { chooseModel } from './cheaper-models/model-choice.ts';
import type { Forwarding } from './forwarding.ts';
import { forOtherBody, type RequestHeaders } from './header-pass.ts';
import { bodyTooLarge, tooMuchHeld } from './http-denials.ts';
import { type Cancellation, cancelledBy, isListening, NO_EVENTS } from './mcp-ending.ts';
import { type ParsedBody, parseChanged, readParsedBody } from './parsed-body.ts';
import { ProxiedRequest } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import { type AllowedRequest, type MeteredRequest, NOT_READ, type ReadRequest } from './read-request.ts';
import type { FollowedCall, RedirectTarget } from './redirects.ts';

/** So many are kept for a request that is being read: the latest. */
const MAX_EARLY_CANCELLATIONS = 64;

export class Exchange implements OpenCall {
  place = 0;
  /** Why we answered in the upstream's place; set before that answer is written. */
  denial: Denial | undefined;
  readonly #context: ProxyContext;
  readonly #request: ProxiedRequest;
  /** What its caller gets, whatever changes it on the way. */
  readonly #response: InterruptibleResponse;
  #pending: PendingCalls | undefined;
  #forwarding: Forwarding | undefined;
  /** Undefined unless the tool calls of a model's answer are decided. */
  #turn: ModelTurn | undefined;
  /** Undefined unless it is a model call, and a policy watches for runaways. */
  #watched: JudgedCall | undefined;
  /** Undefined unless a policy watches for runaways, and a repeat of it can be known. */
  #repeated: RepeatedCall | undefined;
  /** Those that overtook it; undefined unless it is being read as a request to a tool server. */
  #earlyCancellations: Cancellation[] | undefined;
  /** Of a compressed body: it is kept both ways. */
  #decodedBytes = 0;
  /** Undefined unless its body counts among the held ones. */
  #uncountBody: (() => void) | undefined;
  /** Undefined once nothing of it is left open. */
  #ended: (() => void) | undefined;

  constructor(context: ProxyContext, messages: Messages, target: UpstreamTarget, upstream: Upstream) {
    this.#context = context;
    const response = new InterruptibleResponse(messages.response);
    const { request, body, connection } = messages;
    this.#response = response;
    this.#request = new ProxiedRequest(context, { request, body, response, connection }, target, upstream);
  }

  /** Who calls. */
  get agent(): string {
    return this.#request.agent;
  }

  get isHeld(): boolean {
    return [this.#pending, this.#turn, this.#watched, this.#repeated].some((each) => each?.isHeld);
  }

  /** A stop that holds for one of the calls that it has sent, also after its end. */
  get stoppedBy(): Stop | undefined {
    return this.#forwarding?.calls.flatMap(
      ({ allowed }) => this.#context.governor.stops.find(allowed.call) ?? [],
    )[0];
  }

  /** Begins. `ended` is called once, when nothing of the call is left open. */
  start(ended: () => void): void {
    this.#ended = ended;
    this.#request.messages.response.on('close', () => this.#end('client-abort'));
    const { repeated, single } = this.#request.headers;
    if (repeated === undefined) proveUser(this.#context.userTokens, single, (proof) => this.#begin(proof));
    else this.#deny(repeatedHeader(repeated));
  }

  /** See `Forwarding.topUp`. */
  topUp(): void {
    this.#forwarding?.topUp();
    this.#turn?.response.tick();
  }

  /** The process is stopping: a call that is held is denied now, a stream that only listens ends, others may still end by themselves. */
  stopIfHeld(): void {
    this.#turn?.stop(stopping(this.#request.messages.connection.id));
    const recorded = this.#denyIfHeld(stopping(this.#request.messages.connection.id));
    if (recorded === undefined && isListening(this.#request)) this.#endEarly('shutdown');
  }

  /** Returns the denial where it was held for its limits. */
  #denyIfHeld(denial: Denial): RecordedDenial | undefined {
    this.#watched?.stop(denial);
    this.#repeated?.stop(denial);
    const recorded = this.#pending?.stop(denial);
    if (recorded !== undefined) this.#answer(recorded);
    return recorded;
  }

  /** Where it is held, its body counts among the held ones until it is sent, denied or given up. */
  #countBody(call: Call | undefined, read: Buffer | undefined): void {
    if (call === undefined || this.#uncountBody !== undefined) return;
    if (!(this.#pending?.isHeld || this.#watched?.isHeld || this.#repeated?.isHeld)) return;
    const { body, connection } = this.#request.messages;
    const bytes = (read?.length ?? body.waitingBytes) + this.#decodedBytes;
    const shed = (): unknown => this.#denyIfHeld(tooMuchHeld(connection.id));
    this.#uncountBody = this.#context.heldBodies.add(subjectOf(call), bytes, shed);
  }

  #endHold(): void {
    this.#uncountBody?.();
    this.#uncountBody = undefined;
  }

  /** Ends it as if its caller had left, where its request is one of these. */
  cancelIf(isCancelled: Cancellation): void {
    const early = this.#earlyCancellations;
    if (early !== undefined && early.push(isCancelled) > MAX_EARLY_CANCELLATIONS) early.shift();
    if (isCancelled(this.#request)) this.#endEarly('client-abort');
  }

  /** Ends the response without the answer, unless that is on its way. */
  #endEarly(outcome: 'client-abort' | 'shutdown'): void {
    if (!(this.#forwarding?.mayEndEarly ?? this.isHeld)) return;
    const { response } = this.#request.messages;
    this.#end(outcome);
    if (response.hasBegun) response.end(NO_BYTES);
    else sendAnswer(response, NO_EVENTS);
  }

  /** Ends a call that is on its way, where a stop holds for it. A stdio server is out of reach. */
  interruptIfStopped(): void {
    this.#watched?.denyIfStopped();
    this.#repeated?.denyIfStopped();
    const forwarding = this.#forwarding;
    if (forwarding === undefined || !this.#response.isOpen || this.#request.upstream.isStdio) return;
    const stop = this.stoppedBy;
    if (stop === undefined) return;
    const answer = forwarding.reject(denyStopped(stop, 'INTERRUPTED'), this.#response.hasBegun);
    this.#response.interrupt({ answer, event: this.#request.toErrorEvent(answer) }, () =>
      this.#end('shutdown'),
    );
  }

  /** Ends the call at once and settles what it used. */
  stop(): void {
    this.#end('shutdown');
    this.#request.messages.response.destroy();
  }

  #end(outcome: 'client-abort' | 'shutdown'): void {
    const ended = this.#ended;
    this.#ended = undefined;
    if (ended === undefined) return;
    this.#endHold();
    this.#watched?.abandon();
    this.#repeated?.abandon();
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
    if (proof.kind === 'verified') this.#request.verifiedUser = proof.user;
    const { upstream, messages, target } = this.#request;
    const { followed }: RedirectTarget = target;
    if (followed !== undefined && messages.request.method === 'GET') {
      this.#follow(followed);
      return;
    }
    const route = routeOf(upstream.service, messages.request.method, target.path);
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
    if (isUnreadable && this.#context.governor.seesModelTools)
      this.#context.warnOfUnreadModel(this.#request.upstream);
    const early: Cancellation[] = [];
    this.#earlyCancellations = early;
    this.#request.readTool(pathNames, ({ calls, body, denial, answer }) => {
      this.#earlyCancellations = undefined;
      if (this.#ended === undefined) return;
      if (early.some((isCancelled) => isCancelled(this.#request))) {
        sendAnswer(this.#request.messages.response, NO_EVENTS);
        return;
      }
      const isCancelled = cancelledBy(this.#request);
      if (isCancelled !== undefined) this.#context.cancel(isCancelled);
      if (denial !== undefined) this.#deny(denial);
      else if (answer !== undefined) sendAnswer(this.#request.messages.response, answer);
      else this.#decide({ facts: { ...NOT_READ, calls, body }, isUnreadable });
    });
  }

  #read(endpoint: Endpoint): void {
    const { maxBodyBytes: maxBytes, runaways } = this.#context;
    const reading = { endpoint, maxBytes, readsTurn: runaways?.plan !== undefined };
    readParsedBody(this.#request.messages, reading, (parsed) => {
      if (this.#ended === undefined) return;
      if (parsed.kind === 'refused') this.#deny(parsed.denial);
      else if (parsed.kind === 'parsed') this.#watch(parsed, endpoint);
      else {
        this.#guard(this.#toTurn(endpoint, NOTHING_SAID, false));
        this.#decideUnread(parsed.body);
      }
    });
  }

  #watch(parsed: Extract<ParsedBody, { kind: 'parsed' }>, endpoint: Endpoint): void {
    const { runaways } = this.#context;
    const [facts] = parsed.facts.calls;
    if (parsed.decoded !== parsed.facts.body) this.#decodedBytes = parsed.decoded.length;
    if (runaways?.plan === undefined || facts?.kind !== 'LLM') {
      this.#prepare(parsed, endpoint, parsed.decoded);
      return;
    }
    const { upstream, headers, verifiedUser } = this.#request;
    const call = this.#request.identify({ ...NO_CONTENT, facts, verifiedUser });
    const watched = new JudgedCall(this.#context, runaways, {
      call,
      hold: holdOf(upstream.service, headers.single),
      goOn: (body) => this.#prepare(parsed, endpoint, body),
      answer: (recorded) => this.#answer(recorded),
    });
    this.#watched = watched;
    // V8 puts a function that is written straight into a property into the old generation, where it would keep the whole call.
    const onHead: InterruptibleResponse['onHead'] = (status, fields) =>
      this.denial === undefined ? watched.answered(status, fields) : fields;
    this.#response.onHead = onHead;
    watched.start(parsed.decoded, parsed.turn);
    this.#countBody(call, parsed.facts.body);
  }

  /** `body`: the decoded one, unless a note was added. */
  #prepare(
    { facts, decoded, asking }: Extract<ParsedBody, { kind: 'parsed' }>,
    endpoint: Endpoint,
    body: Buffer,
  ): void {
    const [said = NOTHING_SAID] = facts.calls;
    const turn = this.#toTurn(endpoint, said, false);
    const prepared = turn?.prepare(body, said, facts.background) ?? body;
    this.#guard(turn);
    const kept = this.#context.governor.hasCheaperModels ? decoded : undefined;
    if (prepared === decoded) this.#decide({ facts, endpoint, decoded: kept }, asking);
    else if (Buffer.isBuffer(prepared)) this.#decideChanged(prepared, endpoint);
    else this.#deny(prepared);
  }

  /** Undefined where no rule looks at the tools of a model, and no call was ever withheld. */
  #toTurn(endpoint: Endpoint, facts: CallFacts, isFetched: boolean): ModelTurn | undefined {
    const { governor, withheld } = this.#context;
    if (endpoint.tools === undefined || (!governor.seesModelTools && withheld.isEmpty)) return undefined;
    const { response } = this.#request.messages;
    return new ModelTurn(this.#context, endpoint.tools, {
      agent: this.agent,
      response,
      isFetched,
      toCaller: () => this.#request.toModelCaller(facts),
      ask: (body) => this.#decideChanged(body, endpoint),
      fail: (denial) => {
        const answer = this.#forwarding?.reject(denial, response.hasBegun);
        if (answer === undefined || response.hasBegun) response.destroy();
        else sendAnswer(response, answer);
      },
    });
  }

  #guard(turn: ModelTurn | undefined): void {
    if (!turn?.isGuarded) return;
    this.#turn = turn;
    this.#request.editResponse(turn.response);
  }

  /** A model call with a body of ours. */
  #decideChanged(body: Buffer, endpoint: Endpoint): void {
    if (this.#ended === undefined) return;
    this.#request.restoreModel();
    this.#request.headers = forOtherBody(this.#request.headers);
    parseChanged(this.#request.messages, body, endpoint, (parsed) => {
      if (this.#ended === undefined) return;
      if (parsed.kind === 'parsed') this.#decide({ facts: parsed.facts, endpoint });
      else this.#deny(parsed.denial);
    });
  }

  /** A model call whose body is too large to be read. It passes where no limit needs to know what it costs. */
  #decideUnread(body: Buffer | undefined): void {
    const read = { facts: { ...NOT_READ, body }, isUnreadable: true };
    const { request } = this.#request.meter(NOTHING_SAID, read);
    const preview = this.#context.governor.check({ ...request, callerHash: () => 0 });
    // What forbids it may hold only for what the body says, such as another model.
    if (
      preview.kind === 'deny' &&
      preview.denial.class === 'FORBIDDEN' &&
      preview.denial.reason !== 'STOPPED'
    )
      this.#deny(bodyTooLarge(this.#context.maxBodyBytes));
    else this.#decide(read);
  }

  /** Fetches the answer of a model call from where its provider has sent the caller. */
  #follow(call: FollowedCall): void {
    this.#guard(this.#toTurn(call.endpoint, call.facts.calls[0] ?? NOTHING_SAID, false));
    this.#decide(call);
  }

  /** Asks about a call that may go on in the background. */
  #ask({ endpoint, id }: Extract<Route, { kind: 'report' }>): void {
    const job = { upstream: this.#request.upstream.name, agent: this.agent, id };
    this.#guard(this.#toTurn(endpoint, NOTHING_SAID, true));
    this.#decide({ facts: NOT_READ, ...(this.#context.jobs.isOpen(job) && { endpoint, job }) });
  }

  /** `asking`: see `ParsedBody`. */
  #decide(read: ReadRequest, asking?: RequestFacts): void {
    const calls = read.facts.calls.map((facts) => this.#request.meter(facts, read));
    const context = this.#watched?.context ?? this.#context;
    const { runaways } = this.#context;
    const { messages, mcp } = this.#request;
    const { body } = read.facts;
    const request = calls.length === 1 ? calls[0]?.request : undefined;
    // Calls whose bodies were not read cannot be told apart.
    if (
      runaways?.plan === undefined ||
      request === undefined ||
      (body === undefined && messages.request.framing !== 0)
    ) {
      this.#chooseModel(context, read, calls, asking);
      return;
    }
    this.#repeated = new RepeatedCall(context, runaways, {
      call: request.call,
      hold: request,
      goOn: (observed) => this.#chooseModel(observed, read, calls, asking),
      answer: (recorded) => this.#answer(recorded),
    });
    this.#repeated.start(() => ({
      digest: request.toRepeatable().digest,
      target: messages.request.target,
      body: mcp === undefined ? body : undefined,
    }));
    this.#countBody(request.call, body);
  }

  #chooseModel(
    context: CallContext,
    read: ReadRequest,
    calls: readonly MeteredRequest[],
    asking?: RequestFacts,
  ): void {
    const [metered] = calls;
    if (!context.governor.hasCheaperModels || metered === undefined || calls.length > 1)
      this.#askLimits(context, read, calls, asking);
    else
      chooseModel(this.#context, this.#request, { read, metered }, (attempt, isChanged) =>
        this.#askLimits(context, attempt.read, [attempt.metered], isChanged ? undefined : asking),
      );
  }

  #askLimits(
    context: CallContext,
    read: ReadRequest,
    calls: readonly MeteredRequest[],
    asking?: RequestFacts,
  ): void {
    this.#pending = new PendingCalls(
      context,
      calls.map(({ request }) => request),
      (result) => {
        if (result.kind === 'denied') this.#answer(result.recorded);
        else this.#forward({ read, calls, result, toAnswer: (recorded) => this.#toAnswer(recorded) }, asking);
      },
    );
    this.#pending.start();
    this.#countBody(calls[0]?.request.call, read.facts.body);
  }

  #forward(allowed: AllowedRequest, asking?: RequestFacts): void {
    const request = this.#request;
    this.#endHold();
    if (asking !== undefined && needsUsage(this.#context, request.upstream, allowed.result.allowed)) {
      request.headers = forOtherBody(request.headers);
      this.#forward({ ...allowed, read: { ...allowed.read, facts: asking } });
      return;
    }
    this.#forwarding = createForwarding(this.#context, request, allowed);
    this.#forwarding.start();
  }

  /** Denies what was never decided. */
  #deny(denial: Denial): void {
    this.#answer(deny(this.#context, { call: this.#request.identify(NO_CONTENT), denial }));
  }

  #answer(recorded: RecordedDenial): void {
    this.#endHold();
    sendAnswer(this.#request.messages.response, this.#toAnswer(recorded));
  }

  #toAnswer(recorded: RecordedDenial): Answer {
    this.denial = recorded.denial;
    return this.#request.toAnswer(recorded);
  }
}

function repeatedHeader({ name, role }: NonNullable<RequestHeaders['repeated']>): Denial {
  const detail = `The header ${name} must be sent once.`;
  return role === 'identity' ? identityInvalid(detail) : malformed(detail);
}
