// One tunnel: a CONNECT, a WebSocket to a plain HTTP host, a captured request that calls no model, or a model call under
// the rules that name its host. It counts as a single tool call that lasts until both sides have closed. This class does
// not inspect its traffic.

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Call } from '../../../core/call/call.ts';
import { hashString } from '../../../core/common/hash-string.ts';
import { actualOf, UNSENT } from '../../../core/decide/settlement.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import { Admission } from '../../call/admission.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import type { CallOutcome } from '../../call/call-observer.ts';
import { deny, type RecordedDenial } from '../../call/deny.ts';
import type { DenialOf } from '../../call/open-calls.ts';
import { toolNamesOf } from '../../protocol/http/tool-names.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import { sendResponse } from '../../protocol/response/send-response.ts';
import { uptimeMs } from '../../transport/http1/connection-set.ts';
import { toFieldLines } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { upstreamFailed } from '../../upstream/upstream-error.ts';
import type { ProxyCaller } from '../hosts/destination.ts';
import type { Host } from '../hosts/host.ts';
import { DEFAULT_IDLE_TIMEOUT_MS, holdOf, NO_FACTS, RequestCaller } from '../http/caller.ts';
import type { TrackedRequest } from '../http/forward-front-end.ts';
import { appendLimitHeaders } from '../http/limit-headers.ts';
import type { ProxyContext } from '../http/proxy-context.ts';
import { TUNNEL_COST, toModelTunnel, toTunnelCall } from './host-admission.ts';
import { SharedResponse } from './shared-response.ts';
import { toEstablished } from './tunnel-head.ts';

export type TunnelRequest = {
  readonly messages: Messages;
  readonly host: Host;
  readonly caller: ProxyCaller;
  /** The request's path and query. Set only for a WebSocket, because its upgrade request is forwarded. */
  readonly pathAndQuery?: string;
} & (Connection | ReadRequest);

/** A request that the caller forwards, once its tunnel is allowed. `provider` is set for a model call. */
type ReadRequest = { readonly provider?: string; forward(messages: Messages): void };

type Connection = {
  readonly handOver: NonNullable<Messages['handOver']>;
  /**
   * Receives the client's first bytes. If it returns true, the connection is served as HTTP requests, and the tunnel
   * call is refunded.
   */
  isHttp(first: Buffer): boolean;
};

export class Tunnel implements TrackedRequest {
  place = 0;
  readonly #context: ProxyContext;
  readonly #given: TunnelRequest;
  readonly #caller: RequestCaller;
  readonly #dialling = new AbortController();
  readonly #admission: Admission;
  #allowed: AllowedCall | undefined;
  #sides: { readonly near: Duplex; readonly far: Socket } | undefined;
  /** The number of bytes transferred, and when it last changed. */
  #activity = { bytes: 0, atMs: 0 };
  /** The callback passed to `start`. Cleared when the tunnel ends. */
  #onEnd: (() => void) | undefined;

  constructor(context: ProxyContext, given: TunnelRequest) {
    this.#context = context;
    this.#given = given;
    this.#admission = new Admission(context);
    this.#caller = new RequestCaller(context, given.messages.request, given.caller);
  }

  get agent(): string {
    return this.#caller.agent;
  }

  get isHeld(): boolean {
    return this.#admission.isHeld;
  }

  get #isConnected(): boolean {
    return this.#sides !== undefined || 'forward' in this.#given;
  }

  get #idleMs(): number {
    return this.#given.host.whole.timeouts.bodyMs ?? DEFAULT_IDLE_TIMEOUT_MS;
  }

  start(onEnd: () => void): void {
    this.#onEnd = onEnd;
    const { response } = this.#given.messages;
    if ('handOver' in this.#given) response.keepsAlive = false;
    response.on('close', () => this.#end(this.#isConnected ? 'complete' : 'client-abort'));
    this.#caller.verify((denial) => this.#onEnd && this.#verified(denial));
  }

  #verified(denial: Denial | undefined): void {
    const [given, call] = [this.#given, this.#identify()];
    if (!('forward' in given) || given.provider === undefined) {
      this.#decide(call, denial ?? this.#hostDenial());
      return;
    }
    // The model call's own exchange reports an unverified caller, in the provider's format.
    const tunnel = denial
      ? undefined
      : toModelTunnel(this.#context.governor, call, given.host.whole.name, given.provider);
    if (tunnel !== undefined) this.#decide(tunnel, undefined);
    else {
      given.forward(given.messages);
      this.#end('complete');
    }
  }

  #hostDenial(): Denial | undefined {
    if ('forward' in this.#given) return undefined;
    const { host } = this.#given;
    const route = host.route({ method: 'CONNECT', path: '' }, 'proxy');
    if (route.kind !== 'denied') return undefined;
    // Log a warning, because clients do not show why a CONNECT was denied.
    if (host.provider) this.#context.toolServers.warnOfUnreadModel(host.whole.name, route.denial.detail);
    return route.denial;
  }

  #decide(call: Call, denial: Denial | undefined): void {
    const { host, messages, pathAndQuery } = this.#given;
    if (denial !== undefined) {
      this.#sendDenial(deny(this.#context, { call, denial }));
      return;
    }
    const toRepeatable = () => ({
      digest: hashString([call.agent, call.user, call.session, call.upstream].join('\n')),
      connection: messages.connection,
      repeats: undefined,
    });
    const hold = holdOf(OTHER_SERVICE, this.#caller.headers.single);
    const target = host.url.host + (pathAndQuery ?? '');
    this.#admission.submit({
      requests: [{ call, cost: TUNNEL_COST, metering: 'complete', toRepeatable, target, hold }],
      decided: (result) => {
        if (result.kind === 'denied') this.#sendDenial(result.recorded);
        else for (const allowed of result.allowed) this.#dial(allowed);
      },
    });
  }

  /**
   * Builds the tunnel's call. For a CONNECT, the tool name is the host. A WebSocket has a path, like any other request.
   */
  #identify(): Call {
    const { host, messages, pathAndQuery } = this.#given;
    const path = pathAndQuery?.split('?', 1)[0] ?? '';
    const { name } = host.whole;
    const tools = (path === '' ? undefined : toolNamesOf(path)) ?? [name];
    const called = { upstream: name, service: OTHER_SERVICE, method: messages.request.method, path };
    const call = this.#caller.identify(called, { facts: { ...NO_FACTS, tools } });
    return 'forward' in this.#given
      ? toTunnelCall(this.#context.governor, call, name, host.provider?.name)
      : call;
  }

  #dial(allowed: AllowedCall): void {
    this.#allowed = allowed;
    allowed.record();
    const given = this.#given;
    if ('forward' in given) {
      const response = new SharedResponse(given.messages.response, () => this.#end('complete'));
      given.forward({ ...given.messages, response });
    } else
      given.host.dial(this.#dialling.signal).then(
        (far) => (this.#allowed === undefined ? far.destroy() : this.#join(far, allowed, given)),
        (error: unknown) => this.#fail(upstreamFailed(error, false), 'upstream-failed'),
      );
  }

  #join(far: Socket, allowed: AllowedCall, { handOver, isHttp }: Connection): void {
    const { host, pathAndQuery } = this.#given;
    const near = handOver((first) => {
      if (!isHttp(first)) return false;
      far.unpipe(near).destroy();
      this.#sides = undefined;
      this.#settle('complete');
      return true;
    });
    this.#sides = { near, far };
    this.#activity.atMs = uptimeMs();
    allowed.watched?.served(this.#context.clock.nowMs());
    if (pathAndQuery === undefined) {
      const fields = ['flyball-decision', allowed.id];
      appendLimitHeaders(fields, this.#context.governor.views.limitStatuses(allowed.chain));
      near.write(toEstablished(fields), 'latin1');
    } else {
      const fields = ['host', host.url.host, 'connection', 'Upgrade', 'upgrade', 'websocket'];
      far.write(
        `GET ${pathAndQuery} HTTP/1.1\r\n${toFieldLines([...fields, ...this.#caller.headers.forwarded])}\r\n`,
        'latin1',
      );
    }
    far.on('error', () => this.#cut('upstream-broken'));
    far.allowHalfOpen = true;
    near.pipe(far).pipe(near);
  }

  /** Sends an error response for an allowed call that never connected. */
  #fail(denial: Denial, outcome: CallOutcome): void {
    const allowed = this.#allowed;
    if (allowed === undefined) return;
    this.#settle(outcome, denial);
    this.#sendDenial({ denial, decisionId: allowed.id });
  }

  #sendDenial({ denial, decisionId }: RecordedDenial): void {
    const context = { decisionId, wallClockMs: this.#context.clock.wallMs(), attempt: 1 };
    sendResponse(this.#given.messages.response, OTHER_SERVICE.protocol.toDenialResponse(denial, context));
  }

  #settle(outcome: CallOutcome, failure?: Denial): void {
    const allowed = this.#allowed;
    this.#allowed = undefined;
    if (this.#sides === undefined) this.#dialling.abort();
    allowed?.settle({
      outcome,
      actual: this.#isConnected ? actualOf({ kind: 'ran', ranMs: allowed.ranMs }) : UNSENT,
      status: failure ? httpStatusOf(failure) : this.#isConnected ? 200 : 0,
      failure: failure?.reason,
      usage: undefined,
      spendMicros: undefined,
      estimated: false,
      estimateError: undefined,
    });
  }

  /** Closes both sides silently, because a tunnel cannot carry an error message. */
  #cut(outcome: CallOutcome): void {
    this.#sides?.far.destroy();
    this.#end(outcome);
    this.#given.messages.response.destroy();
  }

  #end(outcome: CallOutcome): void {
    const onEnd = this.#onEnd;
    this.#onEnd = undefined;
    if (onEnd === undefined) return;
    this.#admission.abandon();
    this.#settle(outcome);
    if (this.#sides?.far.writable) {
      // The host still gets what the client sent before it closed.
      const { near, far } = this.#sides;
      far
        .unpipe(near)
        .resume()
        .setTimeout(this.#idleMs, () => far.destroy());
      near.unpipe(far);
      for (let rest = near.read(); rest !== null; rest = near.read()) far.write(rest);
      far.destroySoon();
    }
    onEnd();
  }

  /** Renews the tunnel's reservation, and closes the tunnel if it has been idle for too long. */
  topUp(): void {
    this.#allowed?.renew();
    if (this.#sides === undefined) return;
    const bytes = this.#sides.far.bytesRead + this.#sides.far.bytesWritten;
    if (bytes !== this.#activity.bytes) this.#activity = { bytes, atMs: uptimeMs() };
    else if (uptimeMs() - this.#activity.atMs > this.#idleMs) this.#cut('complete');
  }

  /** No-op: a cancellation request cannot refer to a tunnel. */
  cancelIf(): void {}

  interrupt(denialOf: DenialOf): void {
    const denial = this.#allowed && denialOf(this.#allowed.call);
    if (denial === undefined) return;
    if (this.#isConnected) this.#cut('shutdown');
    else this.#fail(denial, 'shutdown');
  }

  stop(): void {
    this.#cut('shutdown');
  }
}
