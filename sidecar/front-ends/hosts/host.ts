// Decides what a request to a host is: a model call, a tool call, a tunnel, or denied. Capture, the forward proxy and
// joined runs all use `Host.route`.
//
// Invariant: every upstream of a host sends to the origin that the client named, and to no other.

import type { Socket } from 'node:net';
import type { Denial } from '../../../core/denial/denial.ts';
import { OLLAMA_APIS } from '../../../core/providers/built-in.ts';
import type { CatalogProvider } from '../../../core/providers/catalog.ts';
import {
  closestApi,
  coversHost,
  type GovernedHosts,
  type HostApi,
  isProviderOperated,
  type ModelHost,
  toModelHost,
} from '../../../core/providers/hosts.ts';
import { providerOf } from '../../../lib/agent-env/base-urls.ts';
import { proxyFor } from '../../../lib/runtime/outbound/egress.ts';
import { denial, malformed } from '../../call/denials.ts';
import { batchRouteOf } from '../../protocol/batch/batch-route.ts';
import { type CapturedRequest, classifyRequest } from '../../protocol/catalog/paths.ts';
import { OTHER_SERVICE, PROVIDERS, type Provider } from '../../protocol/providers.ts';
import { routeOf } from '../../protocol/route.ts';
import { KeyedDispatcher } from '../../upstream/keyed-dispatcher.ts';
import { createUpstream, isBelow, type Upstream, type UpstreamOptions } from '../../upstream/upstream.ts';
import type { UpstreamTable } from '../../upstream/upstream-table.ts';
import { unknownRoute } from '../http/http-denials.ts';
import { CLOSED_HOST, createGuardedLookup, isClosedHost } from './address-guard.ts';
import { destinationOf, hostOf, portOf } from './destination.ts';
import { revealPath } from './hidden-path.ts';
import { dial } from './next-hop.ts';
import { findDeclaredName } from './service-names.ts';

export const OWN_MACHINE = ['localhost', '127.0.0.1', '::1'];
export const USUAL_OLLAMA = new URL('http://127.0.0.1:11434');

/** Proxy settings that make undici connect directly. Unlike the sidecar's own pool, it speaks HTTP/2. */
const DIRECT = { httpProxy: '', httpsProxy: '', noProxy: '*' };

/** Paths that a server might normalize to a different path, such as a model endpoint or a named upstream. */
const AMBIGUOUS = /^[^/]|\\|(?:^|\/|%2f)(?:\.|%2e){1,2}(?:$|[/;]|%2f)|%(?:[46][1-9a-f]|[57][\da]|3\d)/i;

/** The configured upstreams and providers, and the options for connecting to them. */
export type HostSources = Omit<UpstreamTable, 'catalog' | 'close'> & Partial<Pick<UpstreamTable, 'catalog'>>;

/** A call that is read and decided. `rest` is the request path relative to the upstream's URL. */
type CallRoute = { readonly kind: 'model' | 'tool'; readonly upstream: Upstream; readonly rest: string };

/** Traffic that is forwarded unread. If it might call a model, `unknownAt` identifies the provider. */
export type TunnelRoute = {
  readonly kind: 'tunnel';
  readonly upstream: Upstream;
  readonly unknownAt?: CatalogProvider | undefined;
};

export type HostRoute = CallRoute | TunnelRoute | { readonly kind: 'denied'; readonly denial: Denial };

/** An origin (scheme, host and port), and the upstreams that it serves. */
export class Host {
  readonly url: URL;
  /** An upstream for the entire host. It has the name of a configured upstream there, or else of the host. */
  readonly whole: Upstream;
  /** Whether an upstream is configured at this host and port. */
  readonly isNamed: boolean;
  /** Whether the forward proxy's rules apply to captured requests too. */
  readonly isProxied: boolean;
  /** The main model provider at this host. */
  readonly provider: HostApi | undefined;
  readonly hasGrpc: boolean;
  /** Whether tunnels to this host are expected to carry plain HTTP. */
  isPlain: boolean;
  /** Whether traffic that the forward proxy cannot read might hide model calls. */
  readonly #servesModels: boolean;
  /** Set if an upstream declares this Service under another name. Its limits would not apply to this one. */
  readonly #declaredName: string | undefined;
  readonly #isShared: boolean;
  readonly #otherPaths: RegExp | undefined;
  readonly #options: UpstreamOptions;
  readonly #apis: ReturnType<typeof openApis>;
  #http2: Upstream['dispatcher'] | undefined;

  constructor(url: URL, governed: GovernedHosts, sources: HostSources) {
    const host = hostOf(url);
    const named = [...sources.upstreams.values()]
      .filter(({ origin }) => hostOf(new URL(origin)) === host && portOf(new URL(origin)) === portOf(url))
      .sort((a, b) => a.paths.base.length - b.paths.base.length);
    const known = governed.find(host);
    const isListed = coversHost(governed.names, host);
    const served = servedAt(url, known);
    const hasNamedModel = named.some(({ service }) => service !== OTHER_SERVICE);
    this.url = url;
    this.isNamed = named.length > 0;
    this.provider = closestApi(known?.apis ?? [], '');
    this.isPlain = portOf(url) === 80 || named.some(({ origin }) => origin.startsWith('http:'));
    this.#isShared = this.provider?.catalog?.isShared === true;
    // Databricks Connect, for example, speaks gRPC to a workspace.
    this.hasGrpc = served?.site?.hasGrpc ?? this.#isShared;
    this.#otherPaths = served?.site?.otherPaths;
    // The user may declare a provider's entire host a tool server. A data warehouse is one unless a variable selects it.
    const isToolServer = named[0]?.paths.base === '' || (this.#isShared && !isListed);
    this.#servesModels = hasNamedModel || (known !== undefined && !isToolServer);
    const declared = Array.from(sources.upstreams.values(), ({ origin }) => hostOf(new URL(origin)));
    this.#declaredName = findDeclaredName(host, declared);
    this.#options = optionsFor(url, sources.options, this.isNamed || served !== undefined);
    this.isProxied = sources.isForwardProxy && !hasNamedModel && !OWN_MACHINE.includes(host);
    const name = named[0]?.name ?? host;
    const whole = createUpstream(name, url, OTHER_SERVICE, toPoolOptions(url, this.#options));
    // The client controls the host name. In a description, "mcp" could exempt its messages from limits.
    this.whole = { ...whole, description: '' };
    this.#apis = openApis(this, served, isListed, sources);
  }

  /** Routes a request that was captured, or sent to the forward proxy. A CONNECT stands for any unreadable traffic. */
  route(request: CapturedRequest, via: 'capture' | 'proxy'): HostRoute {
    if (via === 'proxy' && !this.isNamed && isClosedHost(hostOf(this.url)))
      return { kind: 'denied', denial: unknownRoute(CLOSED_HOST) };
    if (via === 'proxy' && this.#declaredName !== undefined) {
      const detail = `This Service is an upstream under another name: call it as ${this.#declaredName}.`;
      return { kind: 'denied', denial: denial('FORBIDDEN', 'ROUTE_NOT_METERED', detail) };
    }
    if (request.method === 'CONNECT' && via === 'proxy')
      return this.#servesModels ? this.#denyUnread() : { kind: 'tunnel', upstream: this.whole };
    const route = this.#find(request);
    return route.kind === 'tunnel' ? this.#routeOther(request, via, route) : route;
  }

  /** Routes a request that no upstream covers. */
  #routeOther(request: CapturedRequest, via: 'capture' | 'proxy', route: TunnelRoute): HostRoute {
    const { path } = request;
    const isUnrelated =
      this.#isShared &&
      readingsOf(path).every((each) => this.#find({ ...request, path: each }).kind === 'tunnel');
    if (via === 'proxy')
      return this.#servesModels && !isUnrelated
        ? this.#denyUnread()
        : { kind: 'tool', upstream: this.whole, rest: path };
    return isUnrelated || !AMBIGUOUS.test(path)
      ? route
      : { kind: 'denied', denial: malformed('The path is ambiguous.') };
  }

  #denyUnread(): HostRoute {
    const detail = `The forward proxy cannot read model calls to this host: use --capture all or a base URL of Flyball. For other APIs there, add --upstream NAME=https://${this.url.hostname}.`;
    return { kind: 'denied', denial: denial('FORBIDDEN', 'ROUTE_NOT_METERED', detail) };
  }

  /** An unread request gets a stored API key only at paths that are known not to call a model, such as the model list. */
  #find(request: CapturedRequest): CallRoute | TunnelRoute {
    const { method, path } = request;
    const isOther = this.#otherPaths?.test(path) === true;
    const { builtIn, ofCatalog, main } = this.#apis;
    const call = findCall(
      [...this.#namedAt(path), ...builtIn].filter(({ service }) => !isOther || service === OTHER_SERVICE),
      method,
      path,
    );
    if (call !== undefined) return call;
    const unread = (upstream = this.whole): TunnelRoute => ({ kind: 'tunnel', upstream });
    const api = closestApi(ofCatalog, path);
    if (api === undefined) return unread(isOther ? main : undefined);
    const { upstream, catalog } = api;
    const kind = classifyRequest(api, upstream.service, request);
    if (kind === 'governed') return { kind: 'model', upstream, rest: path };
    if (kind === 'unknown') return { ...unread(), unknownAt: catalog };
    return unread(catalog?.isShared ? undefined : upstream);
  }

  /** The configured upstreams, with each hidden path that this or an earlier request has revealed. */
  #namedAt(path: string): readonly Upstream[] {
    const apis = this.#apis;
    if (apis.named.some(({ hiddenUrlDigest }) => hiddenUrlDigest !== undefined))
      apis.named = longestFirst(apis.named.map((each) => revealPath(each, path)));
    return apis.named;
  }

  /** Returns a variant of the upstream that uses HTTP/2, for a request whose signature covers `:authority`. */
  overHttp2(upstream: Upstream): Upstream {
    const options = { ...this.#options, proxy: this.#options.proxy ?? DIRECT };
    this.#http2 ??= createUpstream(upstream.name, this.url, OTHER_SERVICE, options).dispatcher;
    return { ...upstream, dispatcher: this.#http2 };
  }

  /** Opens a connection to this host for a tunnel. See `dial` in next-hop.ts. */
  dial(signal: AbortSignal): Promise<Socket> {
    return dial(destinationOf(this.url), this.#options, signal);
  }

  async close(): Promise<void> {
    await Promise.all([this.whole.dispatcher.destroy(), this.#http2?.destroy()]);
  }
}

function servedAt(url: URL, known: ModelHost | undefined): ModelHost | undefined {
  if (isSameOrigin(USUAL_OLLAMA, url)) return toModelHost({ hosts: [], apis: OLLAMA_APIS });
  return url.protocol === 'https:' && url.port === '' ? known : undefined;
}

/** Returns the connection options. Unless the host is configured or a provider's, its addresses are guarded. */
function optionsFor(url: URL, options: UpstreamOptions, isKnown: boolean): UpstreamOptions {
  // The agent's NO_PROXY always includes these names, regardless of the user's setting.
  if (OWN_MACHINE.includes(hostOf(url))) return { ...options, proxy: undefined };
  return isKnown ? options : { ...options, lookup: createGuardedLookup() };
}

/** Applies `noProxy` to a guarded host here, because a direct connection of undici would bypass the address guard. */
function toPoolOptions(url: URL, options: UpstreamOptions): UpstreamOptions {
  const { proxy, lookup } = options;
  if (proxy === undefined || lookup === undefined) return options;
  const hop = proxyFor(proxy, destinationOf(url), url.protocol === 'http:');
  return { ...options, proxy: hop && { ...proxy, noProxy: '' } };
}

/** Opens a host's upstreams on one connection pool. `isListed` is false if only a pattern matches the host. */
function openApis(host: Host, served: ModelHost | undefined, isListed: boolean, sources: HostSources) {
  const { url, whole } = host;
  const { origin, dispatcher } = whole;
  const proxiedHost = host.isProxied ? whole.name : undefined;
  const { providers, options, heldKeys } = sources;
  const { site, apis = [] } = served ?? {};
  const isOwn = site !== undefined && isProviderOperated(site.hosts, url.hostname);
  const withKeys = (upstream: Upstream): Upstream => heldKeys?.attach(upstream) ?? upstream;
  const open = (name: string, path: string, provider: Provider): Upstream => {
    const upstream = createUpstream(name, new URL(origin + path), provider, { ...options, dispatcher });
    const isProviderHost = isOwn || (isListed && provider.catalog?.hostVariables !== undefined);
    return withKeys({ ...upstream, proxiedHost, isProviderHost });
  };
  const named = [...sources.upstreams.values()]
    .filter((each) => isSameOrigin(new URL(each.origin), url))
    // An API key stored in the sidecar may be sent only to the origin of its upstream.
    .map((each) => (each.dispatcher instanceof KeyedDispatcher ? each : withKeys({ ...each, dispatcher })));
  const builtIn = (site?.apis ?? []).flatMap(([name, path]) => {
    const provider = providerOf(providers, name);
    return provider ? open(name, path, provider) : [];
  });
  const ofCatalog = apis.flatMap((api) => {
    const provider = api.catalog && providerOf(PROVIDERS, api.name);
    if (provider === undefined) return [];
    // If the user has assigned the provider's name to another service, use the host name instead. Otherwise the
    // policies for that service would match these calls.
    const name = providers.includes(provider) ? provider.name : url.hostname;
    const usual = sources.catalog?.get(name);
    const hasKey = usual?.origin === origin && usual.dispatcher instanceof KeyedDispatcher;
    return { ...api, upstream: hasKey ? { ...usual, proxiedHost } : open(name, '', provider) };
  });
  return {
    named: longestFirst(named),
    builtIn: longestFirst(builtIn),
    ofCatalog,
    main: isOwn ? builtIn[0] : undefined,
  };
}

function longestFirst(upstreams: readonly Upstream[]): Upstream[] {
  return upstreams.toSorted((a, b) => prefixOf(b).length - prefixOf(a).length);
}

/** Chooses among the upstreams whose URL covers the path. One server may serve several APIs under the same base URL. */
function findCall(upstreams: readonly Upstream[], method: string, path: string): CallRoute | undefined {
  const routes = upstreams
    .filter((upstream) => isBelow(path, prefixOf(upstream)))
    .map((upstream): CallRoute => {
      const rest = path.slice(prefixOf(upstream).length) || '/';
      return { kind: upstream.service === OTHER_SERVICE ? 'tool' : 'model', upstream, rest };
    });
  const kindAt = ({ upstream, rest }: CallRoute): string => routeOf(upstream.service, method, rest).kind;
  return (
    routes.find((route) => route.kind === 'model' && /^(?:metered|lazy)$/.test(kindAt(route))) ??
    // Every API has file endpoints, so only a batch path identifies the API.
    routes.find(({ upstream, rest }) => rest.includes('/batches') && batchRouteOf(upstream, method, rest)) ??
    routes.find(({ upstream }) => isBelow(path, upstream.paths.base)) ??
    routes.find((route) => kindAt(route) !== 'free')
  );
}

/**
 * Returns the possible interpretations of a path by a server. One has its escapes decoded. Another also has its dot
 * segments resolved.
 */
function readingsOf(path: string): readonly string[] {
  const decoded = path
    .replaceAll(/%(?:[2-7][\da-f])/gi, (code) => (/%(?:23|3f)/i.test(code) ? code : decodeURIComponent(code)))
    .replaceAll('\\', '/')
    .replaceAll(/;[^/]*/g, '')
    .replaceAll(/\/+/g, '/');
  return [decoded, new URL(`http://host/${decoded}`).pathname.replace(/^\/+/, '/')];
}

/** Returns the names of a URL's host. Clients may call a local plain HTTP server by any name of this machine. */
export function namesOf(url: URL): readonly string[] {
  return url.protocol === 'http:' && OWN_MACHINE.includes(hostOf(url)) ? OWN_MACHINE : [hostOf(url)];
}

export function isSameOrigin(one: URL, other: URL): boolean {
  return one.protocol === other.protocol && one.port === other.port && namesOf(one).includes(hostOf(other));
}

/** Model API paths are relative to the API root; tool server paths are relative to the server's URL. */
function prefixOf({ service, paths }: Upstream): string {
  return service === OTHER_SERVICE ? paths.base : paths.root;
}
