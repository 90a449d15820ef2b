// Predicts the call that an outer sidecar sees when this one forwards a call. A wrong prediction could leave a call
// uncharged, so there is none unless the route is certain.

import { type Call, type CallKeys, UNKNOWN } from '../../core/call/call.ts';
import { findLabel, isCustomPart } from '../../core/call/custom-parts.ts';
import { coversHost, providerAtHost } from '../../core/providers/hosts.ts';
import { hostAndPortOf, type ProxySettings, proxyFor } from '../../lib/runtime/outbound/egress.ts';
import { agentOf, cleanId, userOf } from '../../sidecar/identity/identity.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { isSidecarAt } from '../../sidecar/upstream/forwarding-loop.ts';
import { parseTarget } from '../../sidecar/upstream/target.ts';
import { type PublishedLimits, type PublishedUpstream, toSavedPath } from './published-limits.ts';

/** How this process's connections may lead to an outer sidecar. */
export type OuterRoute = {
  /** The outer sidecar's HTTP port. */
  readonly port: number;
  /** Whether this sidecar has joined it. */
  readonly isJoined: boolean;
  /** Whether its capture hook is loaded into this process. */
  readonly isHooked: boolean;
  readonly proxy: ProxySettings | undefined;
};

/** The names under which a call arrives. Without `agent` and `run`, the outer sidecar uses its own. */
type Arrival = {
  readonly upstream: string;
  readonly agent?: string | undefined;
  readonly run?: string | undefined;
};

/**
 * Returns the call as the outer sidecar decides it, or undefined if it may not get there, or may be read differently.
 * `own` is this sidecar's upstream with the call's upstream name.
 */
export function toOuterCall(
  call: Call,
  own: PublishedUpstream | undefined,
  outer: PublishedLimits,
  route: OuterRoute,
): Call | undefined {
  const url = URL.parse(call.origin ?? '');
  // An outer sidecar knows neither the payers of a call, nor the tunnel that stands for it.
  if (url === null || call.forwarded === undefined || (call.delegation ?? call.hostRules)) return undefined;
  // A captured call goes to the host that the agent named, whatever the address of the upstream is.
  const upstream = own?.origin === call.origin ? own : undefined;
  const arrival = findArrival(call, { url, upstream }, outer, route);
  if (arrival === undefined) return undefined;
  const workload = { ...outer.workload, agents: outer.workload.agents && new Set(outer.workload.agents) };
  return {
    ...call,
    ...agentOf(workload, arrival.agent),
    ...userOf(workload, { said: call.forwarded.user }, outer.withoutToken),
    tenant: workload.tenant,
    session: cleanId(call.forwarded.session ?? arrival.run ?? workload.pod),
    pod: workload.pod,
    upstream: arrival.upstream,
    keys: call.keys && toOuterKeys(call.keys, outer),
  };
}

type Destination = { readonly url: URL; readonly upstream: PublishedUpstream | undefined };

function findArrival(
  call: Call,
  to: Destination,
  outer: PublishedLimits,
  route: OuterRoute,
): Arrival | undefined {
  const { upstream, agent, run } = call;
  if (route.isJoined) return hasSameUpstream(call, to, outer) ? { upstream, agent, run } : undefined;
  if (isSidecarAt(to.url, route.port)) return to.upstream && findByBaseUrl(to.upstream, outer);
  return isCaptured(to.url, outer, route) && hasSameUpstream(call, to, outer) ? { upstream } : undefined;
}

function findByBaseUrl(
  { path, api }: PublishedUpstream,
  { upstreams }: PublishedLimits,
): Arrival | undefined {
  const target = parseTarget(PROVIDERS, 'POST', `${path}/call`);
  if (target.kind !== 'upstream') return undefined;
  // The upstreams of the catalog are not listed, and are named after their providers.
  const outerApi = upstreams.find(({ name }) => name === target.upstream)?.api ?? target.upstream;
  return outerApi === api ? target : undefined;
}

/** Whether the outer sidecar reads calls to this real address under the same name, and with the same API. */
function hasSameUpstream(
  call: Call,
  { url, upstream }: Destination,
  { upstreams }: PublishedLimits,
): boolean {
  const there = upstreams.filter(({ origin }) => origin === url.origin);
  if (upstream !== undefined) {
    const samePath = there.filter(({ path, api }) => path === toSavedPath({ ...upstream, api }));
    if (samePath.length > 0)
      return samePath.every(({ name, api }) => name === upstream.name && api === upstream.api);
  }
  const isModelCall = call.kind === 'LLM' || call.isFromModel === true;
  const isUsual = there.every(({ name, api }) => name === call.upstream && api === name);
  return isModelCall && isUsual && providerAtHost(url.hostname)?.name === call.upstream;
}

/** Whether the outer sidecar captures this process's connections to the address. */
export function isCaptured(url: URL, { capture }: PublishedLimits, { isHooked, proxy }: OuterRoute): boolean {
  const isListed = (each: URL): boolean => {
    const { host, port } = hostAndPortOf(each);
    return coversHost(capture?.addresses ?? [], `${host}:${port}`);
  };
  if (capture === undefined || !isListed(url)) return false;
  const firstHop = proxyFor(proxy, hostAndPortOf(url), url.protocol === 'http:') ?? url;
  return isSidecarAt(firstHop, capture.port) || (isHooked && isListed(firstHop));
}

/** Tags and user tokens are not forwarded, and labels are the outer sidecar's own. */
function toOuterKeys(keys: CallKeys, { labels }: PublishedLimits): CallKeys {
  const values = Object.keys(keys)
    .filter(isCustomPart)
    .map((part) => [part, part.startsWith('label:') ? cleanId(labels && findLabel(labels, part)) : UNKNOWN]);
  return Object.fromEntries(values);
}
