// Handles requests on a captured connection. Each becomes an ordinary exchange with the upstream selected by its host
// and path.

import { malformed } from '../../call/denials.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { parseTarget } from '../../upstream/target.ts';
import { Tunnel } from '../forward-proxy/tunnel.ts';
import { hostOf, type ProxyCaller, portOf } from '../hosts/destination.ts';
import type { Host, TunnelRoute } from '../hosts/host.ts';
import type { HostTable } from '../hosts/host-table.ts';
import type { ForwardFrontEnd, ForwardPort } from '../http/forward-front-end.ts';
import { unknownRoute } from '../http/http-denials.ts';
import { denyUnreadBorrowing } from '../http/key-lending.ts';
import type { HostObserver } from './host-sighting.ts';
import { type PassingPort, passOn } from './passed-request.ts';

/** Passes a joined run's calls to the sidecar that decides them. */
export type JoinedPort = PassingPort & Pick<ForwardPort, 'serve' | 'relay'>;

/** Called when a request to a provider is forwarded without being counted, although it might call a model. */
export type UnknownRequestListener = (host: string, path: string) => void;

type Listeners = { readonly onUnknown: UnknownRequestListener; readonly observer?: HostObserver | undefined };

type Scheme = 'http' | 'https';

/**
 * Parses an absolute-form request target, or returns undefined for other forms. axios also sends `https` URLs this way.
 */
export function parseProxyTarget(
  target: string,
): readonly [Scheme, authority: string, rest: string] | undefined {
  const [, secure, authority, rest = ''] = /^http(s?):\/\/([^/?]*)(.*)$/i.exec(target) ?? [];
  return authority === undefined ? undefined : [secure ? 'https' : 'http', authority, rest];
}

const NOT_CAPTURED = unknownRoute(
  'The Host header does not match any host that this sidecar captures: send the host name that you connect to, or use --capture off.',
);

/** Serves the connections that clients have made with this scheme. */
export class CapturedRequests implements ForwardFrontEnd {
  readonly #scheme: Scheme;
  readonly #hosts: HostTable;
  readonly #listeners: Listeners;

  constructor(scheme: Scheme, hosts: HostTable, listeners: Listeners) {
    this.#listeners = listeners;
    this.#scheme = scheme;
    this.#hosts = hosts;
  }

  serve(given: Messages, port: ForwardPort | JoinedPort): boolean {
    const [scheme, authority, messages] = toOriginForm(given, this.#scheme);
    const host = this.#hosts.findCaptured(scheme, authority);
    if (host === undefined) port.deny(messages, NOT_CAPTURED);
    else {
      const routed = routeCaptured(host, messages);
      if (routed.route.kind === 'tunnel') this.#report(routed.route, messages.request.method, routed.path);
      serveCaptured(this.#hosts, routed, port, {});
    }
    return true;
  }

  /**
   * Reports an uncounted request. Every POST is reported, because a model may be served at a path that no upstream
   * covers.
   */
  #report({ upstream, unknownAt }: TunnelRoute, method: string, path: string): void {
    const { onUnknown, observer } = this.#listeners;
    const url = new URL(upstream.origin);
    const place = { host: hostOf(url), port: portOf(url) };
    if (unknownAt !== undefined) {
      onUnknown(place.host, path);
      const warning = `requests to an unknown endpoint were not counted: govern them with --upstream ${unknownAt.name}=${unknownAt.name}+${url.origin}`;
      // An agent vendor's service has many endpoints that do not call a model, so report its host without a bypass
      // warning.
      observer?.seen(unknownAt.isMixed ? place : { ...place, bypass: { upstream: unknownAt.name, warning } });
    }
    const posted = method === 'POST' && path.startsWith('/') ? URL.parse(url.origin + path) : null;
    if (posted !== null) observer?.seen({ ...place, posted, isCaptured: true });
  }
}

/** Routes a request in origin form. */
export function routeCaptured(host: Host, messages: Messages) {
  const { method, target, upgrade } = messages.request;
  // Some SDKs double the trailing slash of a base URL, and providers accept that.
  const url = target.replace(/^[^?]*/, (written) => written.replaceAll(/\/+/g, '/'));
  const [path = ''] = url.split('?', 1);
  const route = host.route({ method, path, opensSocket: upgrade?.toLowerCase() === 'websocket' }, 'capture');
  const denial = route.kind === 'tunnel' && denyUnreadBorrowing(messages.request, route.upstream);
  return { host, messages, url, path, route: denial ? ({ kind: 'denied', denial } as const) : route };
}

/** Denies, forwards or submits a request, as its route says. */
export function serveCaptured(
  { sources }: HostTable,
  { host, messages, url, path, route }: ReturnType<typeof routeCaptured>,
  port: ForwardPort | JoinedPort,
  caller: ProxyCaller,
) {
  if (route.kind === 'denied') return port.deny(messages, route.denial, caller.agent);
  const { upstream } = route;
  if (route.kind === 'tunnel') {
    const { relay = passOn } = port;
    const forward = (allowed: Messages): void => relay(allowed, upstream, port);
    if (!host.isProxied) return passOn(messages, upstream, port);
    return 'start' in port
      ? port.start(new Tunnel(port.context, { kind: 'request', messages, host, caller, forward }))
      : forward(messages);
  }
  const { method, fields } = messages.request;
  const below = route.rest + url.slice(path.length);
  const parsed = parseTarget(sources.providers, method, `/upstream/${upstream.name}${below}`);
  if (parsed.kind !== 'upstream')
    return port.deny(messages, malformed(parsed.kind === 'invalid' ? parsed.problem : 'The path is empty.'));
  const sent = { tool: { below: 'origin', pathAndQuery: url }, model: { below: 'root' } } as const;
  const isForHttp2 = upstream.service.isSigned && fieldValue(fields, 'authorization')?.includes(':authority');
  const target = { ...parsed, ...sent[route.kind], ...caller, isAbsolute: true };
  port.serve(messages, target, isForHttp2 ? host.overHttp2(upstream) : upstream);
}

/** Returns the target origin and the request in origin form. The input may be in absolute form. */
function toOriginForm(messages: Messages, ofConnection: Scheme): readonly [Scheme, string, Messages] {
  const { request, response } = messages;
  const forProxy = parseProxyTarget(request.target);
  if (forProxy === undefined) return [ofConnection, fieldValue(request.fields, 'host') ?? '', messages];
  const [scheme, authority, rest] = forProxy;
  // Close the connection afterwards, because the client's next proxy request may be for a different host.
  response.keepsAlive = false;
  return [scheme, authority, { ...messages, request: { ...request, target: rest || '/' } }];
}
