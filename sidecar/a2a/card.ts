// Rewrites an agent card, so that its URLs lead the client back through the sidecar. A URL is changed only if it leads to
// the same server afterwards, so no message goes to another host than the card says.

import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { RUN_PREFIX } from '../../lib/agent-env/base-urls.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { isLoopback } from '../../lib/runtime/loopback.ts';
import type { ToolHead } from '../front-ends/http/tool-protocol.ts';
import { OTHER_SERVICE } from '../protocol/providers.ts';
import type { MessageEdit } from '../protocol/response/edited-response.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import { isBelow, type Upstream } from '../upstream/upstream.ts';
import { ENDPOINTS, toEndpoint, toId } from './request.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Returns the URL at the sidecar for a URL of the card; undefined if the sidecar has no way there. */
type CardRoute = (url: string, tenant: string | undefined) => string | undefined;

type RoutedCard =
  | { readonly kind: 'routed'; readonly bytes: Buffer }
  /** It is a card, but none of its interfaces can be reached through the sidecar. */
  | { readonly kind: 'unrouted' | 'no-card' };

const BINDINGS: ReadonlySet<string> = new Set(['JSONRPC', 'HTTP+JSON']);

/**
 * `bytes` is a card of 1.0 or 0.3, or a JSON-RPC response with one. The new card has only the interfaces that `route`
 * reaches, and no signatures, since they cover the URLs. Never throws.
 */
export function routeCard(bytes: Buffer, route: CardRoute): RoutedCard {
  const value = parseJsonText(bytes.toString());
  if (!isMap(value)) return { kind: 'no-card' };
  const card = isMap(value.result) ? value.result : value;
  // The manifests of other tools are served as agent.json too.
  if (!isMap(card.capabilities) || (typeof card.url !== 'string' && !Array.isArray(card.supportedInterfaces)))
    return { kind: 'no-card' };
  const routed = toRouted(card, route);
  if (routed === undefined) return { kind: 'unrouted' };
  try {
    const text = JSON.stringify(card === value ? routed : { ...value, result: routed });
    return { kind: 'routed', bytes: Buffer.from(text) };
  } catch {
    // JSON.parse takes deeper nesting than JSON.stringify does.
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
  'no URL of an agent card is below an upstream, so its clients call the agent directly, where no limit applies: give the URL of the card to --upstream';

export type CardParts = {
  readonly upstreams: ReadonlyMap<string, Upstream>;
  readonly log: Pick<Log, 'warn'>;
};

const WARNED = new WeakSet<Upstream>();

/** The edit for the card that this request reads. Undefined if the client asks for the original. */
export function toCardEdit({ upstreams, log }: CardParts, head: ToolHead): MessageEdit | undefined {
  const { request, upstream, target } = head;
  const host = fieldValue(request.fields, 'host');
  if (host === undefined || fieldValue(request.fields, 'flyball-card') === 'original') return undefined;
  const { run, agent, isAbsolute } = target;
  const caller = `${run === undefined ? '' : RUN_PREFIX + run}${agent === undefined ? '' : `/@${agent}`}`;
  return (bytes) => {
    const card = routeCard(bytes, (url, tenant) => {
      const path = pathTo(URL.parse(url), tenant, upstream, upstreams.values());
      return path && `http://${host}${caller}${path}`;
    });
    // A client of the forward proxy reaches every URL through the sidecar. The card has only confirmed its endpoints.
    if (isAbsolute) return bytes;
    if (card.kind === 'unrouted' && !WARNED.has(upstream)) {
      WARNED.add(upstream);
      log.warn(UNROUTED, { upstream: upstream.name });
    }
    return card.kind === 'routed' ? card.bytes : bytes;
  };
}

/** The path at the sidecar. The upstream that served the card is tried first. */
function pathTo(url: URL | null, tenant: string | undefined, served: Upstream, all: Iterable<Upstream>) {
  const upstream = url && [served, ...all].find((each) => isServedBy(url, each));
  if (!upstream) return undefined;
  const below = url.pathname.slice(upstream.paths.base.length);
  // The card of one server is no evidence about another.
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

/** Servers write the address that they listen at into their cards. */
function isHere({ hostname }: URL): boolean {
  return hostname === '0.0.0.0' || isLoopback(hostname.replace(/^\[(.*)\]$/, '$1'));
}
