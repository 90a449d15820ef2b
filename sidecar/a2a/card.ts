// Rewrites the URLs in an agent card to point at the sidecar. A URL is rewritten only if it still reaches the same
// server, so messages never go to a host other than the one in the card.

import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { RUN_PREFIX } from '../../lib/agent-env/base-urls.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { isLoopback } from '../../lib/runtime/loopback.ts';
import { clientUrlOf } from '../front-ends/http/client-url.ts';
import { UNROUTED_AGENT_PATH } from '../front-ends/http/http-denials.ts';
import type { ToolHead } from '../front-ends/http/tool-protocol.ts';
import { OTHER_SERVICE } from '../protocol/providers.ts';
import type { MessageEdit } from '../protocol/response/edited-response.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import { isBelow, type Upstream } from '../upstream/upstream.ts';
import { ENDPOINTS, toEndpoint, toId } from './request.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Maps a URL in the card to a sidecar URL. Returns undefined if the sidecar has no route to it. */
type CardRoute = (url: string, tenant: string | undefined) => string | undefined;

type RoutedCard =
  | { readonly kind: 'routed'; readonly bytes: Buffer }
  /** `unrouted` means that the card is valid, but none of its interfaces is reachable through the sidecar. */
  | { readonly kind: 'unrouted' | 'no-card' };

const BINDINGS: ReadonlySet<string> = new Set(['JSONRPC', 'HTTP+JSON']);

/**
 * Rewrites a 1.0 or 0.3 agent card, or a JSON-RPC response that contains one. Keeps only the interfaces that `route`
 * can map, and drops signatures because they cover the URLs. Never throws.
 */
export function routeCard(bytes: Buffer, route: CardRoute): RoutedCard {
  const value = parseJsonText(bytes.toString());
  if (!isMap(value)) return { kind: 'no-card' };
  const card = isMap(value.result) ? value.result : value;
  // Other tools also serve their manifests as agent.json, so check that this is an agent card.
  if (!isMap(card.capabilities) || (typeof card.url !== 'string' && !Array.isArray(card.supportedInterfaces)))
    return { kind: 'no-card' };
  const routed = toRouted(card, route);
  if (routed === undefined) return { kind: 'unrouted' };
  try {
    const text = JSON.stringify(card === value ? routed : { ...value, result: routed });
    return { kind: 'routed', bytes: Buffer.from(text) };
  } catch {
    // JSON.parse accepts deeper nesting than JSON.stringify does.
    return { kind: 'unrouted' };
  }
}

function toRouted(
  { signatures, url, supportedInterfaces, additionalInterfaces, ...card }: Fields,
  route: CardRoute,
): Fields | undefined {
  const supported = routeAll(supportedInterfaces, 'protocolBinding', route);
  const additional = routeAll(additionalInterfaces, 'transport', route);
  const stated = routeAll([{ url, transport: card.preferredTransport || 'JSONRPC' }], 'transport', route);
  const [main] = [...stated, ...additional];
  if (main === undefined && supported.length === 0) return undefined;
  return {
    ...card,
    ...(main !== undefined && { url: main.url, preferredTransport: main.transport }),
    ...(additionalInterfaces !== undefined && { additionalInterfaces: additional }),
    ...(supportedInterfaces !== undefined && { supportedInterfaces: supported }),
  };
}

function routeAll(interfaces: unknown, bindingField: string, route: CardRoute): Fields[] {
  if (!Array.isArray(interfaces)) return [];
  return interfaces.filter(isMap).flatMap((each) => {
    const binding = each[bindingField];
    if (typeof each.url !== 'string' || typeof binding !== 'string' || !BINDINGS.has(binding.toUpperCase()))
      return [];
    const url = route(each.url, toId(each.tenant));
    return url === undefined ? [] : [{ ...each, url }];
  });
}

const UNROUTED =
  'none of the URLs in an agent card is under an upstream, so calls to that agent fail: pass the URL in the card to --upstream';

/** Replaces a card whose only bindings are ones that Flyball cannot govern, such as gRPC. */
const NO_INTERFACE = Buffer.from(
  JSON.stringify({ error: 'Flyball can govern none of the interfaces in this agent card.' }),
);

export type CardParts = {
  readonly upstreams: ReadonlyMap<string, Upstream>;
  readonly log: Pick<Log, 'warn'>;
};

const WARNED = new WeakSet<Upstream>();

/** Returns the edit to apply to the requested agent card, or undefined if the client requested the unmodified card. */
export function toCardEdit({ upstreams, log }: CardParts, head: ToolHead): MessageEdit | undefined {
  const { request, upstream, target } = head;
  const base = clientUrlOf(request);
  if (base === undefined || fieldValue(request.fields, 'flyball-card') === 'original') return undefined;
  const { run, agent, isAbsolute } = target;
  const caller = `${run === undefined ? '' : RUN_PREFIX + run}${agent === undefined ? '' : `/@${agent}`}`;
  return (bytes) => {
    const card = routeCard(bytes, (url, tenant) => {
      const path = pathTo(URL.parse(url), tenant, upstream, upstreams.values());
      return path && `${base}${caller}${path}`;
    });
    // Do not rewrite the card for a forward proxy client, because it already reaches every URL through the sidecar. The
    // card was parsed only to learn its A2A endpoints.
    if (isAbsolute) return bytes;
    if (card.kind === 'unrouted' && !WARNED.has(upstream)) {
      WARNED.add(upstream);
      log.warn(UNROUTED, { upstream: upstream.name });
    }
    if (card.kind !== 'unrouted') return card.kind === 'routed' ? card.bytes : bytes;
    // With its own URLs, the card would lead the client past the sidecar.
    const closed = routeCard(bytes, () => `${base}${caller}${UNROUTED_AGENT_PATH}`);
    return closed.kind === 'routed' ? closed.bytes : NO_INTERFACE;
  };
}

/** Returns the sidecar path for a URL. The upstream that served the card is tried first. */
function pathTo(url: URL | null, tenant: string | undefined, served: Upstream, all: Iterable<Upstream>) {
  const upstream = url && [served, ...all].find((each) => isServedBy(url, each));
  if (!upstream) return undefined;
  const below = url.pathname.slice(upstream.paths.base.length);
  // Trust a card only for endpoints on the server that served it.
  if (upstream.origin === served.origin) {
    ENDPOINTS.confirm(upstream, toEndpoint(below + url.search));
    if (tenant !== undefined)
      ENDPOINTS.confirm(upstream, toEndpoint(`${below.replace(/\/$/, '')}/${encodeURIComponent(tenant)}`));
  }
  return `/upstream/${upstream.name}${below}${url.search}`;
}

function isServedBy(url: URL, { service, origin, paths }: Upstream): boolean {
  if (service !== OTHER_SERVICE || !isBelow(url.pathname, paths.base)) return false;
  if (url.origin === origin) return true;
  const server = new URL(origin);
  return url.protocol === server.protocol && url.port === server.port && isHere(url) && isHere(server);
}

/** Whether the URL has a local address. Servers often put their listen address in their card. */
function isHere({ hostname }: URL): boolean {
  return hostname === '0.0.0.0' || isLoopback(hostname.replace(/^\[(.*)\]$/, '$1'));
}
