// One request on its way through the sidecar. Start here to follow a call.
//
// The methods of `Exchange` are in the order in which a request passes them:
// 1. Identify and route: `start` verifies the caller (caller.ts), and `#route` finds out what the path means.
// 2. Read the body: `#readToolCall` or `#readModelCall`. A model call then passes `#checkConversation`, which detects
//    runaways, and `#applyToolRules`. Other routes go straight to step 3.
// 3. Decide: `#decide` estimates the cost and detects repeated calls, `#chooseModel` may switch to a cheaper model, and
//    `#checkLimits` lets the governor allow, hold or deny (../call/pending-calls.ts).
// 4. Respond: `#forward` sends an allowed request upstream (forwarding.ts). `#sendDenial` responds to a denied one.
// 5. End: `#end` runs when the response closes, and releases whatever is still open.
//
// The methods after these handle events from outside: timers, stops, cancellations and shutdown.

import type { Call } from '../../core/call/call.ts';
import { subjectOf } from '../../core/call/subject.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import { denyStopped } from '../../core/stop/stop.ts';
import type { CallContext } from '../call/call-context.ts';
import { malformed, stopping } from '../call/denials.ts';
import { deny, type RecordedDenial } from '../call/deny.ts';
import type { OpenCall } from '../call/open-calls.ts';
import { PendingCalls } from '../call/pending-calls.ts';
import { NO_BYTES } from '../http1/body-piece.ts';
import type { Messages } from '../http1/request-handler.ts';
import { ModelTurn } from '../model-tools/model-turn.ts';
import type { CallFacts, Endpoint, HttpResponse, RequestFacts, Route } from '../protocol/protocol.ts';
import { routeOf } from '../protocol/route.ts';
import { InterruptibleResponse } from '../response/interruptible-response.ts';
import { sendResponse } from '../response/send-response.ts';
import { chooseModel } from '../steps/cheaper-models.ts';
import { JudgedCall } from '../steps/runaways/judged-call.ts';
import { RepeatedCall } from '../steps/runaways/repeated-call.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { createForwarding, needsUsage } from './allowed-request.ts';
import { holdOf, NO_FACTS } from './caller.ts';
import type { Forwarding } from './forwarding.ts';
import { forOtherBody } from './header-pass.ts';
import { bodyTooLarge, tooMuchHeld } from './http-denials.ts';
import { type ParsedBody, parseChanged, readParsedBody } from './parsed-body.ts';
import { ProxiedRequest } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import { type AllowedRequest, type MeteredRequest, NOT_READ, type ReadRequest } from './read-request.ts';
import type { RedirectedCall, RedirectTarget } from './redirects.ts';
import { type Cancellation, NO_EVENTS } from './tool-servers.ts';

/** How many cancellations are kept for a request that is still being read. The oldest are dropped. */
const MAX_EARLY_CANCELLATIONS = 64;

export class Exchange implements OpenCall {
  place = 0;
  /** Why the sidecar responded instead of the upstream. Set before that response is written. */
  denial: Denial | undefined;
  readonly #context: ProxyContext;
  readonly #request: ProxiedRequest;
  /** The response to the client, after all edits. */
  readonly #response: InterruptibleResponse;
  #pending: PendingCalls | undefined;
  #forwarding: Forwarding | undefined;
  /** Undefined unless the tool calls in the model's answer are decided. */
  #turn: ModelTurn | undefined;
  /** Undefined unless this is a model call and a policy detects runaways. */
  #judged: JudgedCall | undefined;
  /** Undefined unless a policy detects runaways and a repeat of this call can be recognized. */
  #repeated: RepeatedCall | undefined;
  /** Cancellations that arrived while the body of a tool request was being read; undefined at other times. */
  #earlyCancellations: Cancellation[] | undefined;
  /** The decoded size of a compressed body, which is kept in both forms; otherwise 0. */
  #decodedBytes = 0;
  /** Undefined unless the body is counted in `HeldBodies`. */
  #uncountBody: (() => void) | undefined;
  /** Undefined once the exchange has ended. */
  #ended: (() => void) | undefined;

  constructor(context: ProxyContext, messages: Messages, target: UpstreamTarget, upstream: Upstream) {
    this.#context = context;
    const response = new InterruptibleResponse(messages.response);
    const { request, body, connection } = messages;
    this.#response = response;
    this.#request = new ProxiedRequest(context, { request, body, response, connection }, target, upstream);
  }

  /** The agent that makes the request. */
  get agent(): string {
    return this.#request.caller.agent;
  }

  get isHeld(): boolean {
    return [this.#pending, this.#turn, this.#judged, this.#repeated].some((each) => each?.isHeld);
  }

  /** A stop that matches one of the forwarded calls. Also valid after the exchange has ended. */
  get stoppedBy(): Stop | undefined {
    return this.#forwarding?.calls.flatMap(
      ({ allowed }) => this.#context.governor.stops.find(allowed.call) ?? [],
    )[0];
  }

  // 1. Identify and route

  /** Starts handling the request. Calls `ended` once, when nothing of the call is open any more. */
  start(ended: () => void): void {
    this.#ended = ended;
    this.#request.messages.response.on('close', () => this.#end('client-abort'));
    this.#request.caller.verify((denial) => {
      if (this.#ended === undefined) return;
      if (denial === undefined) this.#route();
      else this.#deny(denial);
    });
  }

  #route(): void {
    const { upstream, messages, target } = this.#request;
    const { followed }: RedirectTarget = target;
    if (followed !== undefined && messages.request.method === 'GET') {
      this.#decideRedirected(followed);
      return;
    }
    const route = routeOf(upstream.service, messages.request.method, target.path);
    switch (route.kind) {
      case 'invalid':
        this.#deny(malformed(route.problem));
        return;
      case 'metered':
        this.#readModelCall(route.endpoint);
        return;
      case 'late':
        this.#loadEndpoint(route);
        return;
      case 'report':
        this.#decideJobPoll(route);
        return;
      case 'free':
        this.#decide({ facts: NOT_READ });
        return;
      case 'unparsed':
        if (route.tools === undefined) this.#decide({ facts: NOT_READ, isUnreadable: route.paid });
        else this.#readToolCall(route.tools, route.paid);
    }
  }

  // 2. Read the body

  /** Reads a request to a tool server, and finds the tool calls in it. */
  #readToolCall(pathNames: readonly string[], isUnreadable: boolean): void {
    const { governor, toolServers } = this.#context;
    const { upstream } = this.#request;
    if (isUnreadable && governor.seesModelTools) toolServers.warnOfUnreadModel(upstream);
    const early: Cancellation[] = [];
    this.#earlyCancellations = early;
    this.#request.readTool(pathNames, ({ calls, message, denial, answer }, body) => {
      this.#earlyCancellations = undefined;
      if (this.#ended === undefined) return;
      if (early.some((cancellation) => this.#isNamedBy(cancellation))) {
        sendResponse(this.#request.messages.response, NO_EVENTS);
        return;
      }
      const names = message?.cancels;
      if (names?.length) toolServers.cancel({ agent: this.agent, upstream, names });
      if (denial !== undefined) this.#deny(denial);
      else if (answer !== undefined) sendResponse(this.#request.messages.response, answer);
      else this.#decide({ facts: { ...NOT_READ, calls, body }, isUnreadable });
    });
  }

  /** Loads the code that reads a model call. Without it, the call's cost is unknown. */
  #loadEndpoint({ load }: Extract<Route, { kind: 'late' }>): void {
    void load().then(
      (endpoint) => this.#ended && this.#readModelCall(endpoint),
      () => this.#ended && this.#decide({ facts: NOT_READ, isUnreadable: true }),
    );
  }

  /** Reads and parses the body of a model call. */
  #readModelCall(endpoint: Endpoint): void {
    const { maxBodyBytes: maxBytes, runaways } = this.#context;
    const reading = { endpoint, maxBytes, readsTurn: runaways?.plan !== undefined };
    readParsedBody(this.#request.messages, reading, (parsed) => {
      if (this.#ended === undefined) return;
      if (parsed.kind === 'denied') this.#deny(parsed.denial);
      else if (parsed.kind === 'parsed') this.#checkConversation(parsed, endpoint);
      else {
        this.#guardResponse(this.#toTurn(endpoint, NO_FACTS, false));
        this.#decideUnread(parsed.body);
      }
    });
  }

  /** Checks the conversation for a runaway, if a policy asks for that. The call may be held, denied or get a note. */
  #checkConversation(parsed: Extract<ParsedBody, { kind: 'parsed' }>, endpoint: Endpoint): void {
    const { runaways } = this.#context;
    const [facts] = parsed.facts.calls;
    if (parsed.decoded !== parsed.facts.body) this.#decodedBytes = parsed.decoded.length;
    if (runaways?.plan === undefined || facts?.kind !== 'LLM') {
      this.#applyToolRules(parsed, endpoint, parsed.decoded);
      return;
    }
    const { upstream, headers } = this.#request;
    const call = this.#request.identify(facts);
    const judged = new JudgedCall(this.#context, runaways, {
      call,
      hold: holdOf(upstream.service, headers.single),
      goOn: (body) => this.#applyToolRules(parsed, endpoint, body),
      answer: (recorded) => this.#sendDenial(recorded),
    });
    this.#judged = judged;
    // V8 allocates a function that is assigned directly to a property in the old generation. There it would retain the
    // whole call.
    const onHead: InterruptibleResponse['onHead'] = (status, fields) =>
      this.denial === undefined ? judged.answered(status, fields) : fields;
    this.#response.onHead = onHead;
    judged.start(parsed.decoded, parsed.turn);
    this.#countBody(call, parsed.facts.body);
  }

  /**
   * Applies the rules on the model's tools to the request. `body` is the decoded body, perhaps with a runaway note
   * added.
   */
  #applyToolRules(
    { facts, decoded, asking }: Extract<ParsedBody, { kind: 'parsed' }>,
    endpoint: Endpoint,
    body: Buffer,
  ): void {
    const [callFacts = NO_FACTS] = facts.calls;
    const turn = this.#toTurn(endpoint, callFacts, false);
    const prepared = turn?.prepare(body, callFacts, facts.background) ?? body;
    this.#guardResponse(turn);
    const kept = this.#context.governor.hasCheaperModels ? decoded : undefined;
    if (prepared === decoded) this.#decide({ facts, endpoint, decoded: kept }, asking);
    else if (Buffer.isBuffer(prepared)) this.#decideRewritten(prepared, endpoint);
    else this.#deny(prepared);
  }

  /** Undefined if no rule applies to a model's tools and no tool call was ever withheld. */
  #toTurn(endpoint: Endpoint, facts: CallFacts, isFetched: boolean): ModelTurn | undefined {
    const { governor, withheld } = this.#context;
    if (endpoint.tools === undefined || (!governor.seesModelTools && withheld.isEmpty)) return undefined;
    const { response } = this.#request.messages;
    return new ModelTurn(this.#context, endpoint.tools, {
      agent: this.agent,
      response,
      isFetched,
      toCaller: () => this.#request.toModelCaller(facts),
      ask: (body) => this.#decideRewritten(body, endpoint),
      fail: (denial) => {
        const answer = this.#forwarding?.reject(denial, response.hasBegun);
        if (answer === undefined || response.hasBegun) response.destroy();
        else sendResponse(response, answer);
      },
    });
  }

  /** Passes the response through the turn, which decides the answer's tool calls. */
  #guardResponse(turn: ModelTurn | undefined): void {
    if (!turn?.isGuarded) return;
    this.#turn = turn;
    this.#request.editResponse(turn.response);
  }

  // 3. Decide. The first four methods are special cases that lead to `#decide`.

  /** Parses and decides a model call whose body the sidecar has rewritten. */
  #decideRewritten(body: Buffer, endpoint: Endpoint): void {
    if (this.#ended === undefined) return;
    this.#request.restoreModel();
    this.#request.headers = forOtherBody(this.#request.headers);
    parseChanged(this.#request.messages, body, endpoint, (parsed) => {
      if (this.#ended === undefined) return;
      if (parsed.kind === 'parsed') this.#decide({ facts: parsed.facts, endpoint });
      else this.#deny(parsed.denial);
    });
  }

  /** Decides a model call whose body is too large to read. It is allowed only if no limit needs its cost. */
  #decideUnread(body: Buffer | undefined): void {
    const read = { facts: { ...NOT_READ, body }, isUnreadable: true };
    const { request } = this.#request.meter(NO_FACTS, read);
    const preview = this.#context.governor.check({ ...request, callerHash: () => 0 });
    // The rule that forbids the call might not match if the body were known, for example its model.
    if (
      preview.kind === 'deny' &&
      preview.denial.class === 'FORBIDDEN' &&
      preview.denial.reason !== 'STOPPED'
    )
      this.#deny(bodyTooLarge(this.#context.maxBodyBytes));
    else this.#decide(read);
  }

  /** Decides the GET with which a client follows a redirect of its model call. */
  #decideRedirected(call: RedirectedCall): void {
    this.#guardResponse(this.#toTurn(call.endpoint, call.facts.calls[0] ?? NO_FACTS, false));
    this.#decide(call);
  }

  /** Decides a request that polls a background job. */
  #decideJobPoll({ endpoint, id }: Extract<Route, { kind: 'report' }>): void {
    const job = { upstream: this.#request.upstream.name, agent: this.agent, id };
    this.#guardResponse(this.#toTurn(endpoint, NO_FACTS, true));
    this.#decide({ facts: NOT_READ, ...(this.#context.jobs.isOpen(job) && { endpoint, job }) });
  }

  /** Estimates the cost of the calls and checks for a repeated call. For `asking`, see `ParsedBody`. */
  #decide(read: ReadRequest, asking?: RequestFacts): void {
    const calls = read.facts.calls.map((facts) => this.#request.meter(facts, read));
    const context = this.#judged?.context ?? this.#context;
    const { runaways } = this.#context;
    const { messages, toolMessage } = this.#request;
    const { body } = read.facts;
    const request = calls.length === 1 ? calls[0]?.request : undefined;
    // Repeats cannot be recognized if the body was not read.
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
      answer: (recorded) => this.#sendDenial(recorded),
    });
    this.#repeated.start(() => ({
      digest: request.toRepeatable().digest,
      target: messages.request.target,
      body: toolMessage?.hasOwnId ? undefined : body,
    }));
    this.#countBody(request.call, body);
  }

  /** Switches to a cheaper model, if a budget calls for that. */
  #chooseModel(
    context: CallContext,
    read: ReadRequest,
    calls: readonly MeteredRequest[],
    asking?: RequestFacts,
  ): void {
    const [metered] = calls;
    if (!context.governor.hasCheaperModels || metered === undefined || calls.length > 1)
      this.#checkLimits(context, read, calls, asking);
    else
      chooseModel(this.#context, this.#request, { read, metered }, (attempt, isChanged) =>
        this.#checkLimits(context, attempt.read, [attempt.metered], isChanged ? undefined : asking),
      );
  }

  /** Has the governor decide the calls. The callback runs when they are allowed or denied, possibly after a hold. */
  #checkLimits(
    context: CallContext,
    read: ReadRequest,
    calls: readonly MeteredRequest[],
    asking?: RequestFacts,
  ): void {
    this.#pending = new PendingCalls(
      context,
      calls.map(({ request }) => request),
      (result) => {
        if (result.kind === 'denied') this.#sendDenial(result.recorded);
        else
          this.#forward(
            { read, calls, result, toDenialResponse: (recorded) => this.#toDenialResponse(recorded) },
            asking,
          );
      },
    );
    this.#pending.start();
    this.#countBody(calls[0]?.request.call, read.facts.body);
  }

  /** If the call is held, counts its body in `HeldBodies` until the call is sent, denied or abandoned. */
  #countBody(call: Call | undefined, read: Buffer | undefined): void {
    if (call === undefined || this.#uncountBody !== undefined) return;
    if (!(this.#pending?.isHeld || this.#judged?.isHeld || this.#repeated?.isHeld)) return;
    const { body, connection } = this.#request.messages;
    const bytes = (read?.length ?? body.waitingBytes) + this.#decodedBytes;
    const shed = (): unknown => this.#denyIfHeld(tooMuchHeld(connection.id));
    this.#uncountBody = this.#context.heldBodies.add(subjectOf(call), bytes, shed);
  }

  #endHold(): void {
    this.#uncountBody?.();
    this.#uncountBody = undefined;
  }

  // 4. Respond

  /** Sends an allowed request to its upstream. */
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

  /** Records and sends a denial that does not come from the governor. */
  #deny(denial: Denial): void {
    this.#sendDenial(deny(this.#context, { call: this.#request.identify(), denial }));
  }

  /** Responds with a recorded denial, in the client's protocol. */
  #sendDenial(recorded: RecordedDenial): void {
    this.#endHold();
    sendResponse(this.#request.messages.response, this.#toDenialResponse(recorded));
  }

  #toDenialResponse(recorded: RecordedDenial): HttpResponse {
    this.denial = recorded.denial;
    return this.#request.toDenialResponse(recorded);
  }

  // 5. End

  /** Abandons whatever is still held, and settles what was sent. Only the first call has an effect. */
  #end(outcome: 'client-abort' | 'shutdown'): void {
    const ended = this.#ended;
    this.#ended = undefined;
    if (ended === undefined) return;
    this.#endHold();
    this.#judged?.abandon();
    this.#repeated?.abandon();
    this.#pending?.abandon();
    this.#turn?.close();
    if (this.#forwarding === undefined) ended();
    else this.#forwarding.end(outcome, ended);
  }

  // Events from outside

  /** See `Forwarding.topUp`. */
  topUp(): void {
    this.#forwarding?.topUp();
    this.#turn?.response.tick();
  }

  /** Ends the exchange as if the client had disconnected, if the cancellation matches its request. */
  cancelIf(cancellation: Cancellation): void {
    const early = this.#earlyCancellations;
    if (early !== undefined && early.push(cancellation) > MAX_EARLY_CANCELLATIONS) early.shift();
    if (this.#isNamedBy(cancellation)) this.#endEarly('client-abort');
  }

  #isNamedBy({ agent, upstream, names }: Cancellation): boolean {
    const name =
      upstream === this.#request.upstream && agent === this.agent && this.#request.toolMessage?.name;
    return typeof name === 'string' && names.includes(name);
  }

  /** Interrupts a call in flight if a stop matches it. A call that the client runs cannot be interrupted. */
  interruptIfStopped(): void {
    this.#judged?.denyIfStopped();
    this.#repeated?.denyIfStopped();
    const forwarding = this.#forwarding;
    const { isStdio, declared } = this.#request.upstream;
    if (forwarding === undefined || !this.#response.isOpen || isStdio || declared !== undefined) return;
    const stop = this.stoppedBy;
    if (stop === undefined) return;
    const answer = forwarding.reject(denyStopped(stop, 'INTERRUPTED'), this.#response.hasBegun);
    this.#response.interrupt({ answer, event: this.#request.toErrorEvent(answer) }, () =>
      this.#end('shutdown'),
    );
  }

  /** Called at shutdown. Denies a held call and ends a stream that only listens. Other calls may still finish. */
  stopIfHeld(): void {
    this.#turn?.stop(stopping(this.#request.messages.connection.id));
    const recorded = this.#denyIfHeld(stopping(this.#request.messages.connection.id));
    if (recorded === undefined && this.#request.toolMessage?.isListening) this.#endEarly('shutdown');
  }

  /** Ends the call at once and settles what it used. */
  stop(): void {
    this.#end('shutdown');
    this.#request.messages.response.destroy();
  }

  /** Denies the call if it is held. Returns the recorded denial if it was waiting for its limits. */
  #denyIfHeld(denial: Denial): RecordedDenial | undefined {
    this.#judged?.stop(denial);
    this.#repeated?.stop(denial);
    const recorded = this.#pending?.stop(denial);
    if (recorded !== undefined) this.#sendDenial(recorded);
    return recorded;
  }

  /** Ends the response without an answer, unless the answer is already being sent. */
  #endEarly(outcome: 'client-abort' | 'shutdown'): void {
    if (!(this.#forwarding?.mayEndEarly ?? this.isHeld)) return;
    const { response } = this.#request.messages;
    this.#end(outcome);
    if (response.hasBegun) response.end(NO_BYTES);
    else sendResponse(response, NO_EVENTS);
  }
}
