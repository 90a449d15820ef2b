// One tunnel: a CONNECT, a WebSocket to a plain HTTP host, a captured request that calls no model, or a model call under
// the rules that name its host. It counts as a single tool call that lasts until both sides have closed. This class reads
// nothing of its traffic but the server name in a TLS handshake.

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { actualOf, UNSENT } from '../../../core/decide/settlement.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { httpStatusOf } from '../../../core/denial/deny-class.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import type { CallOutcome } from '../../call/call-observer.ts';
import type { DenialOf } from '../../call/open-calls.ts';
import { SharedResponse } from '../../protocol/response/shared-response.ts';
import { uptimeMs } from '../../transport/http1/connection-set.ts';
import { toFieldLines } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { upstreamFailed } from '../../upstream/upstream-error.ts';
import { isFragmented, readServerName } from '../hosts/client-hello.ts';
import type { Host } from '../hosts/host.ts';
import { DEFAULT_IDLE_TIMEOUT_MS } from '../http/caller.ts';
import type { TrackedRequest } from '../http/forward-front-end.ts';
import { appendLimitHeaders } from '../http/limit-headers.ts';
import type { ProxyContext } from '../http/proxy-context.ts';
import { HostAdmission, type HostTraffic } from './host-admission.ts';
import { readOpening, toEstablished } from './tunnel-head.ts';

const DISGUISED =
  'A tunnel was closed, because its TLS handshake names another host, which is forbidden or serves models.';

export type TunnelRequest = HostTraffic & (Connection | ReadRequest);

/** A request that the caller forwards, once it is allowed. */
type ReadRequest = { readonly kind: 'request'; forward(messages: Messages): void };

type Connection = {
  readonly kind: 'connection';
  readonly handOver: NonNullable<Messages['handOver']>;
  /**
   * Receives the client's first bytes. If it returns true, the connection is served as HTTP requests, and the tunnel
   * call is refunded.
   */
  isHttp(first: Buffer): boolean;
  /** Returns the host that a TLS handshake names, or undefined if the name is invalid. */
  hostNamed(name: string): Host | undefined;
};

export class Tunnel implements TrackedRequest {
  place = 0;
  readonly #context: ProxyContext;
  readonly #given: TunnelRequest;
  readonly #dialling = new AbortController();
  readonly #admission: HostAdmission;
  #allowed: AllowedCall | undefined;
  #sides: { readonly near: Duplex; readonly far: Socket } | undefined;
  /** The number of bytes transferred, and when it last changed. */
  #activity = { bytes: 0, atMs: 0 };
  /** The callback passed to `start`. Cleared when the tunnel ends. */
  #onEnd: (() => void) | undefined;

  constructor(context: ProxyContext, given: TunnelRequest) {
    this.#context = context;
    this.#given = given;
    this.#admission = new HostAdmission(context, given);
  }

  get agent(): string {
    return this.#admission.caller.agent;
  }

  get isHeld(): boolean {
    return this.#admission.isHeld;
  }

  get #isConnected(): boolean {
    return this.#sides !== undefined || this.#given.kind === 'request';
  }

  get #idleMs(): number {
    return this.#given.host.whole.timeouts.bodyMs ?? DEFAULT_IDLE_TIMEOUT_MS;
  }

  start(onEnd: () => void): void {
    this.#onEnd = onEnd;
    const { response } = this.#given.messages;
    if (this.#given.kind === 'connection') response.keepsAlive = false;
    response.on('close', () => this.#end(this.#isConnected ? 'complete' : 'client-abort'));
    this.#admission.start((allowed) => this.#open(allowed));
  }

  #open(allowed: AllowedCall | undefined): void {
    this.#allowed = allowed;
    allowed?.record();
    const given = this.#given;
    if (given.kind === 'request') this.#forward(given);
    else if (allowed !== undefined)
      given.host.dial(this.#dialling.signal).then(
        (far) => (this.#allowed === undefined ? far.destroy() : this.#join(far, allowed, given)),
        (error: unknown) => this.#fail(upstreamFailed(error, false), 'upstream-failed'),
      );
  }

  #forward({ messages, forward }: HostTraffic & ReadRequest): void {
    const end = (): void => this.#end('complete');
    if (this.#allowed === undefined) {
      forward(messages);
      end();
    } else forward({ ...messages, response: new SharedResponse(messages.response, end) });
  }

  #join(far: Socket, allowed: AllowedCall, { handOver, isHttp, hostNamed }: Connection): void {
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
        `GET ${pathAndQuery} HTTP/1.1\r\n${toFieldLines([...fields, ...this.#admission.caller.headers.forwarded])}\r\n`,
        'latin1',
      );
    }
    far.on('error', () => this.#cut('upstream-broken'));
    far.allowHalfOpen = true;
    far.pipe(near);
    readOpening(near, (bytes, isHello) => {
      if (isHello && this.#isDisguised(bytes, hostNamed)) this.#cut('client-abort');
      else if (far.writable) near.pipe(far).write(bytes);
    });
  }

  /**
   * Whether the handshake asks for a host to which no tunnel would be opened. One address often serves many hosts, so an
   * allowed name or an IP address could otherwise lead to a model provider or a forbidden host.
   */
  #isDisguised(hello: Buffer, hostNamed: Connection['hostNamed']): boolean {
    const name = readServerName(hello);
    const named = name === undefined ? this.#given.host : hostNamed(name);
    if (named !== undefined && !isFragmented(hello) && !this.#admission.forbids(named)) return false;
    this.#context.toolServers.warnOfUnreadModel(this.#given.host.whole.name, DISGUISED);
    return true;
  }

  /** Sends an error response for an allowed call that never connected. */
  #fail(denial: Denial, outcome: CallOutcome): void {
    const allowed = this.#allowed;
    if (allowed === undefined) return;
    this.#settle(outcome, denial);
    this.#admission.sendDenial({ denial, decisionId: allowed.id });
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

  /** Renews the tunnel's reservation. */
  reportProgress(): void {
    this.#allowed?.renew();
  }

  /** Closes the tunnel if it has been idle for too long. */
  tick(): void {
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
