// The lifecycle of one request in the sidecar. Start here to follow a call.
//
// The methods of `Exchange` are in the order in which a request passes them:
// 1. Identify and route: `start` verifies the caller (caller.ts), and `#route` resolves the path.
// 2. Read the body, once there is memory for it (body-claim.ts): `#readToolCall`, `#readBatch`, or `ModelCall`
//    (model-call.ts). Other routes go straight to step 3.
// 3. Decide: `#decide` estimates the cost, and submits the calls to the admission steps (sidecar/call/admission.ts).
// 4. Respond: `#forward` sends an allowed request upstream (forwarding.ts). `#sendDenial` responds to a denied one.
// 5. End: `#end` runs when the response closes, and releases whatever is still open.
//
// The methods after these handle events from outside: timers, interruptions, cancellations and shutdown.

import type { Call } from '../../../core/call/call.ts';
import type { MissingFacts } from '../../../core/decide/missing-facts.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { withPolicyMessage } from '../../../core/denial/policy-message.ts';
import { Admission } from '../../call/admission.ts';
import { malformed } from '../../call/denials.ts';
import { deny, type RecordedDenial } from '../../call/deny.ts';
import type { DenialOf, OpenCall } from '../../call/open-calls.ts';
import { type BatchRoute, batchRouteOf } from '../../protocol/batch/batch-route.ts';
import type { Endpoint, HttpResponse, RequestFacts } from '../../protocol/protocol.ts';
import { InterruptibleResponse } from '../../protocol/response/interruptible-response.ts';
import { sendResponse } from '../../protocol/response/send-response.ts';
import { missingOnRoute } from '../../protocol/unmetered-routes.ts';
import { NO_BYTES } from '../../transport/http1/body-piece.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { UpstreamTarget } from '../../upstream/target.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { createForwarding, needsUsage } from './allowed-request.ts';
import { BodyClaim } from './body-claim.ts';
import { holdOf } from './caller.ts';
import type { Forwarding } from './forwarding.ts';
import { forOtherBody } from './header-pass.ts';
import { BATCHES_NOT_LOADED } from './http-denials.ts';
import { ModelCall, type ReadExtras } from './model-call.ts';
import { ProxiedRequest } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import { type AllowedRequest, type MeteredCalls, NOT_READ, type ReadRequest } from './read-request.ts';
import type { RedirectTarget } from './redirects.ts';
import type { ToolBody } from './tool-protocol.ts';
import { type Cancellation, NO_EVENTS } from './tool-servers.ts';
import { missingAtToolServer } from './unread-bodies.ts';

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
  readonly #admission: Admission;
  readonly #body: BodyClaim;
  #model: ModelCall | undefined;
  #forwarding: Forwarding | undefined;
  /** What Flyball could not read of the forwarded call. */
  #missing: MissingFacts | undefined;
  /**
   * Cancellations that arrived while a tool request's body was being read. Undefined unless such a body is being read.
   */
  #earlyCancellations: Cancellation[] | undefined;
  /** The callback passed to `start`. Cleared when the exchange ends. */
  #onEnd: (() => void) | undefined;

  constructor(context: ProxyContext, messages: Messages, target: UpstreamTarget, upstream: Upstream) {
    this.#context = context;
    const response = new InterruptibleResponse(messages.response, context.clock);
    const { request, body, connection } = messages;
    this.#response = response;
    this.#admission = new Admission(context);
    this.#request = new ProxiedRequest(context, { request, body, response, connection }, target, upstream);
    this.#body = BodyClaim.of(context, messages, {
      identify: () => this.#admission.calls[0]?.request.call ?? this.sent[0] ?? this.#request.identify(),
      maxWaitMs: () =>
        this.#admission.deadline.remainingForRule(holdOf(upstream.service, this.#request.headers.single)),
      waited: (ms) => this.#admission.deadline.add('rule', ms),
      deny: (denial) => (this.#admission.isHeld ? this.#admission.deny(() => denial) : this.#deny(denial)),
    });
  }

  /** The agent that makes the request. */
  get agent(): string {
    return this.#request.caller.agent;
  }

  get isHeld(): boolean {
    return this.#admission.isHeld || this.#model?.isHeld === true;
  }

  /** The calls that were forwarded, with the keys that the current stops use. Remains valid after the exchange has ended. */
  get sent(): readonly Call[] {
    return (
      this.#forwarding?.calls.map(({ allowed }) => ({ ...allowed.call, keys: this.#request.caller.keys })) ??
      []
    );
  }

  get #isOpen(): boolean {
    return this.#onEnd !== undefined;
  }

  // 1. Identify and route

  /** Starts handling the request. Calls `onEnd` once, when all its resources are released. */
  start(onEnd: () => void): void {
    this.#onEnd = onEnd;
    this.#request.messages.response.on('close', () => this.#end('client-abort'));
    this.#request.caller.verify((denial) => {
      const problem = denial ?? this.#request.denyRepeatedVersion();
      if (problem !== undefined) this.#deny(problem);
      else if (this.#isOpen) this.#route();
    });
  }

  #route(): void {
    const { upstream, messages, target } = this.#request;
    const { followed }: RedirectTarget = target;
    if (followed !== undefined && messages.request.method === 'GET') {
      this.#toModelCall(followed.endpoint).follow(followed);
      return;
    }
    const route = this.#request.route();
    const mayBeBatch = route.kind === 'free' || route.kind === 'unparsed';
    const batch = mayBeBatch ? batchRouteOf(upstream, messages.request.method, target.path) : undefined;
    if (batch !== undefined) {
      this.#readBatch(batch);
      return;
    }
    switch (route.kind) {
      case 'invalid':
        this.#deny(malformed(route.problem));
        return;
      case 'metered':
        this.#toModelCall(route.endpoint).read();
        return;
      case 'lazy':
        // If the parser fails to load, the call's cost is unknown.
        void route.load(this.#request.headers.single).then(
          (endpoint) => this.#isOpen && this.#toModelCall(endpoint).read(),
          () => this.#decideUnread(),
        );
        return;
      case 'report':
        this.#toModelCall(route.endpoint).poll(route.id);
        return;
      case 'free':
        this.#decide({ facts: NOT_READ, missing: route.missing });
        return;
      case 'unparsed':
        if (route.tools !== undefined) this.#readToolCall(route.tools, route.paid);
        else if (route.paid && !route.isSession) this.#decideUnread();
        else this.#decide({ facts: NOT_READ, isUnreadable: route.paid });
    }
  }

  // 2. Read the body

  /** Reads a request to a tool server, and finds the tool calls in it. */
  #readToolCall(pathNames: readonly string[], isUnreadable: boolean, earlier?: ToolBody): void {
    const { toolServers } = this.#context;
    const { upstream } = this.#request;
    const early: Cancellation[] = [];
    this.#earlyCancellations = early;
    this.#request.readTool(
      pathNames,
      earlier,
      this.#body,
      ({ calls, message, denial, ownResponse }, body) => {
        this.#earlyCancellations = undefined;
        if (!this.#isOpen) return;
        if (early.some((cancellation) => this.#isNamedBy(cancellation))) {
          sendResponse(this.#request.messages.response, NO_EVENTS);
          return;
        }
        const names = message?.cancels;
        if (names?.length) toolServers.cancel({ agent: this.agent, upstream, names });
        const missing = missingAtToolServer(this.#request, body);
        if (denial !== undefined) this.#deny(denial);
        else if (ownResponse !== undefined) sendResponse(this.#request.messages.response, ownResponse);
        else
          this.#decide(
            { facts: { ...NOT_READ, calls, body: body?.sent }, isUnreadable, missing },
            {
              copiedBytes: body?.sent && body.seen?.length,
              readAgain: () => this.#readToolCall(pathNames, isUnreadable, body),
            },
          );
      },
    );
  }

  #decideUnread(): void {
    this.#decide({ facts: NOT_READ, isUnreadable: true, missing: missingOnRoute(this.#request.target.path) });
  }

  #readBatch(route: BatchRoute): void {
    const host = {
      decide: (read: ReadRequest, extras?: ReadExtras) => this.#decide(read, extras),
      deny: (denial: Denial) => this.#deny(denial),
      room: this.#body,
    };
    void import('./batch-request.ts').then(
      ({ BatchRequest }) =>
        this.#isOpen ? new BatchRequest(this.#context, this.#request, route, host).start() : undefined,
      // If the batch module fails to load, deny creating a batch, because neither limits nor tool rules could be
      // applied to it.
      () => (route.kind === 'create' ? this.#deny(BATCHES_NOT_LOADED) : this.#decide({ facts: NOT_READ })),
    );
  }

  #toModelCall(endpoint: Endpoint): ModelCall {
    this.#model = new ModelCall(this.#context, this.#request, endpoint, {
      decide: (read, extras) => this.#decide(read, extras),
      deny: (denial) => this.#deny(denial),
      room: this.#body,
      mayCopy: (bytes) => this.#isOpen && this.#body.mayCopy(bytes),
      fail: (denial) => {
        if (denial.class !== 'UPSTREAM_FAILED' && this.#forwarding !== undefined) {
          this.#interruptWith(this.#forwarding, denial);
          return;
        }
        const ownResponse = this.#forwarding?.reject(denial, this.#response.hasBegun);
        if (ownResponse === undefined || this.#response.hasBegun) this.#response.destroy();
        else sendResponse(this.#response, ownResponse);
      },
    });
    return this.#model;
  }

  // 3. Decide

  /** Estimates the cost of the calls and submits them. They are allowed or denied immediately, or after a hold. */
  #decide(read: ReadRequest, extras: ReadExtras = {}): void {
    if (!this.#isOpen) return;
    const { model, asking, readAgain, batch } = extras;
    const calls = read.facts.calls.map((facts) => this.#request.meter(facts, read));
    const { messages, toolMessage } = this.#request;
    const { body } = read.facts;
    const canDetectRetry = calls.length === 1 && (body !== undefined || messages.request.framing === 0);
    this.#body.keep(body?.length ?? messages.body.waitingBytes, extras);
    this.#admission.submit({
      requests: calls.map(({ request }) => request),
      sent: canDetectRetry
        ? { target: messages.request.target, body: toolMessage?.hasOwnId ? undefined : body }
        : undefined,
      model,
      batch,
      readAgain,
      decided: (result) => {
        if (result.kind === 'denied') this.#sendDenial(result.recorded);
        else if (model?.changed === undefined) this.#forward({ read, calls }, result, asking);
        else this.#forward(model.changed, result);
      },
    });
    if (this.#admission.isHeld) this.#body.onWait();
  }

  // 4. Respond

  /** Sends an allowed request to its upstream. */
  #forward({ read, calls }: MeteredCalls, result: AllowedRequest['result'], asking?: RequestFacts): void {
    const request = this.#request;
    const requestsUsage = asking !== undefined && needsUsage(this.#context, request.upstream, result.allowed);
    if (requestsUsage) request.headers = forOtherBody(request.headers);
    this.#body.onAllowed();
    this.#missing = calls[0]?.request.missing;
    this.#model?.guardResponse();
    this.#forwarding = createForwarding(this.#context, request, {
      read: requestsUsage ? { ...read, facts: asking } : read,
      calls,
      result,
      begin: (status, fields, reason) => {
        this.#model?.guardResponse();
        const mayReuse = this.#model !== undefined && this.#forwarding?.isFlushed === true;
        // Do not release the body of a tool protocol request, because the protocol keeps the parsed data until the
        // response ends.
        if (request.toolMessage === undefined) this.#body.onResponse(this.#model?.dropBody, { mayReuse });
        request.messages.response.begin(status, this.#admission.onResponse(status, fields), reason);
        return request.messages.response;
      },
      toDenialResponse: (recorded) => this.#toDenialResponse(recorded),
      onOverrun: this.#isInterruptible ? (denial) => this.#interruptIfOpen(denial) : undefined,
    });
    this.#forwarding.start();
  }

  /** Records and sends a denial that does not come from an admission step. */
  #deny(denial: Denial): void {
    if (!this.#isOpen) return;
    this.#sendDenial(deny(this.#context, { call: this.#request.identify(), denial }));
  }

  /** Responds with a recorded denial, in the client's protocol. */
  #sendDenial(recorded: RecordedDenial): void {
    this.#body.release();
    sendResponse(this.#request.messages.response, this.#toDenialResponse(recorded));
  }

  #toDenialResponse(recorded: RecordedDenial): HttpResponse {
    this.denial = recorded.denial;
    return this.#request.toDenialResponse(recorded);
  }

  // 5. End

  /** Abandons the calls that are still held, and settles those that were sent. Idempotent. */
  #end(outcome: 'client-abort' | 'shutdown'): void {
    const onEnd = this.#onEnd;
    this.#onEnd = undefined;
    if (onEnd === undefined) return;
    // While a call is being drained, its request body may still be uploading to the upstream.
    const isDraining = outcome === 'client-abort' && this.#forwarding?.startDrain() === true;
    if (!isDraining) this.#body.release();
    this.#admission.abandon();
    this.#model?.close();
    const done = (): void => {
      if (isDraining) this.#body.release();
      this.#body.endResponse();
      onEnd();
    };
    if (this.#forwarding === undefined) done();
    else this.#forwarding.end(outcome, done);
  }

  // External events

  /** Updates the reservations of running calls. See `Forwarding.reportProgress`. */
  reportProgress(): void {
    this.#forwarding?.reportProgress();
  }

  /** Call this every second, after `reportProgress`. */
  tick(): void {
    if (this.#admission.isHeld) this.#body.onWaitTick();
    this.#model?.tick();
    this.#forwarding?.tick();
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

  /** Interrupts an in-flight call if `denialOf` now denies it, or if it can no longer be checked against a new rule. */
  interrupt(denialOf: DenialOf): void {
    if (this.#forwarding === undefined || !this.#isInterruptible) return;
    const denial =
      [...this.sent, ...(this.#model?.providerCalls ?? [])].map(denialOf).find(Boolean) ??
      this.#denyUnchecked();
    if (denial !== undefined) this.#interruptIfOpen(denial);
  }

  /** A call that the client runs itself cannot be interrupted. */
  get #isInterruptible(): boolean {
    const { isStdio, declared } = this.#request.upstream;
    return !isStdio && declared === undefined;
  }

  #interruptIfOpen(denial: Denial): void {
    const forwarding = this.#forwarding;
    if (forwarding === undefined || forwarding.abortDrain(denial) || !this.#response.isOpen) return;
    this.#interruptWith(forwarding, denial);
  }

  #interruptWith(forwarding: Forwarding, denial: Denial): void {
    const { messages } = this.#context.governor.active.policies;
    const ownResponse = forwarding.reject(withPolicyMessage(denial, messages), this.#response.hasBegun);
    this.#response.interrupt({ response: ownResponse, event: this.#request.toErrorEvent(ownResponse) }, () =>
      this.#end('shutdown'),
    );
  }

  /** The error is one that clients retry, and that says that the call may have run. */
  #denyUnchecked(): Denial | undefined {
    const { active } = this.#context.governor;
    const [call] = this.sent;
    const found = [this.#missing, this.#model?.unchecked].map(
      (missing) => call && active.factDenialOf(call, missing),
    );
    const enforced = found.find((each) => each?.isShadow === false);
    return enforced && { ...enforced.denial, class: 'UPSTREAM_FAILED', reason: 'UPSTREAM_BROKEN' };
  }

  /** Called at shutdown. Ends the exchange if it is a listen-only stream, and lets other calls finish. */
  drain(): void {
    if (this.#request.toolMessage?.isListening) this.#endEarly('shutdown');
  }

  /** Aborts the call immediately and settles its usage. */
  stop(): void {
    this.#end('shutdown');
    this.#request.messages.response.destroy();
  }

  /** Ends the response without a result, unless the result is already being sent. */
  #endEarly(outcome: 'client-abort' | 'shutdown'): void {
    if (!(this.#forwarding?.mayEndEarly ?? this.isHeld)) return;
    const { response } = this.#request.messages;
    this.#end(outcome);
    if (response.hasBegun) response.end(NO_BYTES);
    else sendResponse(response, NO_EVENTS);
  }
}
