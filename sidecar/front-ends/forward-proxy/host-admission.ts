// Applies the forward proxy's rules on hosts. They see all traffic to a host as a tunnel: a tool call named after the
// host. A model call passes them before its body is read, because reading a batch already contacts the host.

import { type Call, UNKNOWN } from '../../../core/call/call.ts';
import { createToolCost } from '../../../core/call/cost.ts';
import { NO_HOLD } from '../../../core/chain/hold-policy.ts';
import { denyForbidden } from '../../../core/decide/deny.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { memberIdOf } from '../../../core/key/member-rules.ts';
import { Admission } from '../../call/admission.ts';
import type { AdmissionStep } from '../../call/admission-step.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import { retryDigestOf } from '../../call/denied-callers.ts';
import { deny, type RecordedDenial } from '../../call/deny.ts';
import type { Governor } from '../../call/governor.ts';
import { toolNamesOf } from '../../protocol/http/tool-names.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import { sendResponse } from '../../protocol/response/send-response.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { ProxyCaller } from '../hosts/destination.ts';
import type { Host } from '../hosts/host.ts';
import { holdOf, NO_FACTS, RequestCaller } from '../http/caller.ts';
import type { ProxiedModelCall } from '../http/forward-front-end.ts';
import { ProxiedRequest } from '../http/proxied-request.ts';
import type { ProxyContext } from '../http/proxy-context.ts';

/** A tunnel's duration cannot be predicted, so it reserves a minimal amount and is charged as it runs. */
const TUNNEL_COST = createToolCost({ learnedMs: 1, strictMs: 1_000 });

/** What a client wants to send to a host: an opaque connection, or one request. */
export type HostTraffic = {
  readonly kind: 'connection' | 'request';
  readonly messages: Messages;
  readonly host: Host;
  readonly caller: ProxyCaller;
  /** The request's path and query. Set only for a WebSocket, because its upgrade request is forwarded. */
  readonly pathAndQuery?: string;
  /** Set if the request goes to a model API. Its own limits apply afterwards. */
  readonly model?: ProxiedModelCall;
};

/** Receives the tunnel that must be settled, or undefined for a model call that no rule on its host counts. */
type OnAllowed = (tunnel: AllowedCall | undefined) => void;

/** Admits one connection or request to a host, or responds with the denial. */
export class HostAdmission {
  readonly caller: RequestCaller;
  readonly #context: ProxyContext;
  readonly #traffic: HostTraffic;
  readonly #admission: Admission;
  #isAbandoned = false;

  constructor(context: ProxyContext, traffic: HostTraffic) {
    this.#context = context;
    this.#traffic = traffic;
    this.#admission = new Admission(context);
    this.caller = new RequestCaller(context, traffic.messages.request, traffic.caller);
  }

  get isHeld(): boolean {
    return this.#admission.isHeld;
  }

  /** Calls `onAllowed` once, unless the traffic is denied or abandoned. */
  start(onAllowed: OnAllowed): void {
    this.caller.verify((unverified) => {
      if (this.#isAbandoned) return;
      const denial = unverified ?? this.#findDenial();
      if (denial === undefined) this.#submit(onAllowed);
      else this.#deny(denial);
    });
  }

  /** Call when the client disconnects. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#admission.abandon();
  }

  /** Whether this caller may have no tunnel to another host. Charges nothing. */
  forbids(other: Host): boolean {
    const { name } = other.whole;
    if (name === this.#traffic.host.whole.name) return false;
    const call = { ...this.#identifyTunnel(), upstream: name };
    const isClosed = other.route({ method: 'CONNECT', path: '' }, 'proxy').kind === 'denied';
    return isClosed || denyHost(this.#context.governor, call, name) !== undefined;
  }

  /** Responds with a denial of the tunnel. */
  sendDenial({ denial, decisionId }: RecordedDenial): void {
    const context = { decisionId, wallClockMs: this.#context.clock.wallMs(), attempt: 1 };
    sendResponse(this.#traffic.messages.response, OTHER_SERVICE.protocol.toDenialResponse(denial, context));
  }

  /** Returns why the host is closed to this traffic, apart from the rules that count its tunnel. */
  #findDenial(): Denial | undefined {
    const { kind, host, model } = this.#traffic;
    const { governor, toolServers } = this.#context;
    if (model !== undefined) return denyHost(governor, this.#identifyModelCall(model), model.hostName);
    const route = kind === 'connection' ? host.route({ method: 'CONNECT', path: '' }, 'proxy') : undefined;
    if (route?.kind !== 'denied') return undefined;
    // Log a warning, because clients do not show why a CONNECT was denied.
    if (host.provider) toolServers.warnOfUnreadModel(host.whole.name, route.denial.detail);
    return route.denial;
  }

  #submit(onAllowed: OnAllowed): void {
    const { host, messages, pathAndQuery } = this.#traffic;
    const call = this.#countedTunnel();
    if (call === undefined) {
      onAllowed(undefined);
      return;
    }
    const toRepeatable = () => ({
      digest: retryDigestOf(call, call.upstream),
      connection: messages.connection,
      repeats: undefined,
    });
    const hold = holdOf(OTHER_SERVICE, this.caller.headers.single);
    const target = host.url.host + (pathAndQuery ?? '');
    this.#admission.submit({
      requests: [{ call, cost: TUNNEL_COST, metering: 'complete', toRepeatable, target, hold }],
      host: toStep(() => this.#findDenial()),
      decided: (result) =>
        result.kind === 'denied' ? this.sendDenial(result.recorded) : onAllowed(result.allowed[0]),
    });
  }

  #countedTunnel(): Call | undefined {
    const { host, model } = this.#traffic;
    if (model?.isTunnelCounted) return undefined;
    const call = this.#identifyTunnel();
    return model ? toModelTunnel(this.#context.governor, call, host.whole.name, model.upstream.name) : call;
  }

  /** A model call is logged under its provider, and denied in that provider's format. */
  #deny(denial: Denial): void {
    const { messages, model } = this.#traffic;
    if (model === undefined) {
      this.sendDenial(deny(this.#context, { call: this.#identifyTunnel(), denial }));
      return;
    }
    const request = new ProxiedRequest(this.#context, messages, model.target, model.upstream);
    this.caller.trace = request.caller.trace;
    const recorded = deny(this.#context, { call: this.#identifyModelCall(model), denial });
    if (messages.request.upgrade !== undefined) messages.response.keepsAlive = false;
    sendResponse(messages.response, request.toDenialResponse(recorded));
  }

  #identifyModelCall({
    messages,
    target: { upstream, path },
    upstream: { origin, service, host },
  }: ProxiedModelCall): Call {
    const called = { upstream, origin, service, host, method: messages.request.method, path };
    return this.caller.identify(called, { facts: NO_FACTS });
  }

  /** For a CONNECT, the tool name is the host. A WebSocket has a path, like any other request. */
  #identifyTunnel(): Call {
    const { kind, host, messages, pathAndQuery } = this.#traffic;
    const path = pathAndQuery?.split('?', 1)[0] ?? '';
    const { name } = host.whole;
    const tools = (path === '' ? undefined : toolNamesOf(path)) ?? [name];
    const called = { upstream: name, service: OTHER_SERVICE, method: messages.request.method, path };
    const call = this.caller.identify(called, { facts: { ...NO_FACTS, tools } });
    return kind === 'request' ? toTunnelCall(this.#context.governor, call, name, host.provider?.name) : call;
  }
}

/** Returns the step that denies a held tunnel as soon as the rules close its host. */
function toStep(findDenial: () => Denial | undefined): AdmissionStep {
  return {
    begin: ({ calls: [call] }) => ({
      judge: () => {
        const denial = findDenial();
        return call && denial && { kind: 'deny', call, denial };
      },
    }),
  };
}

/**
 * Returns a caller's tunnel to a host. An allowlist may name the host's provider instead of the host. So the tunnel
 * takes the provider's name if that is allowed, and only limits that forbid every unlisted host forbid its own.
 */
function toTunnelCall(governor: Governor, caller: Call, host: string, provider?: string): Call {
  const call = { ...caller, upstream: host, tool: host, toolNames: [host], method: 'CONNECT', path: '' };
  if (provider === undefined) return call;
  const zerosAt = (upstream: string) => {
    const chain = chainOf(governor, { ...call, upstream });
    return chain?.zeros.map((at) => chain.rules[at]) ?? [];
  };
  const zeros = zerosAt(host);
  const isUnlisted = zeros.length > 0 && zeros.every((rule) => zerosAt(UNKNOWN).includes(rule));
  return isUnlisted && zerosAt(provider).length < zeros.length ? { ...call, upstream: provider } : call;
}

/** Denies a model call if a tunnel to its host would be stopped or forbidden. Charges nothing. */
function denyHost(governor: Governor, call: Call, host: string): Denial | undefined {
  const tunnel = toTunnelCall(governor, call, host, call.upstream);
  const chain = chainOf(governor, tunnel);
  const denial = chain && denyForbidden(chain, tunnel, TUNNEL_COST, 'Enforce');
  const remedy = `The forward proxy's rules apply to ${host}: allow it in the policy, or name it as an upstream.`;
  return governor.active.stopDenialOf(tunnel) ?? (denial && { ...denial, remedy });
}

/**
 * Returns the tunnel that a model call must pass first, or undefined if no limit or approval names its host. Other
 * limits do not apply to that tunnel, because they count the model call itself.
 */
function toModelTunnel(governor: Governor, caller: Call, host: string, provider: string): Call | undefined {
  const [atHost, atProvider] = [
    toTunnelCall(governor, caller, host),
    toTunnelCall(governor, caller, provider),
  ];
  const others = new Set(chainOf(governor, atProvider)?.rules.map(memberIdOf));
  const chain = chainOf(governor, atHost);
  const hostRules = (chain?.rules ?? [])
    .map(memberIdOf)
    .filter((id, at) => !others.has(id) && !chain?.zeros.includes(at));
  const needsApproval = governor.active.policies.approvals.some(
    (rule) => rule.appliesTo(atHost) && !rule.appliesTo(atProvider),
  );
  return needsApproval || hostRules.length > 0 ? { ...atHost, hostRules } : undefined;
}

function chainOf(governor: Governor, call: Call) {
  const { chain } = governor.check({ call, cost: TUNNEL_COST, metering: 'complete', hold: NO_HOLD });
  return chain?.whole ?? chain;
}
