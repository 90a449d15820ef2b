// Rewrites an agent card, so that its URLs lead the client back through the sidecar.

import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap } from '../../core/common/plain-value.ts';
import { toId } from './request.ts';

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
