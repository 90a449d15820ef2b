// An upstream is a service behind the sidecar: its name, its address and its protocol.

import type { LookupFunction } from 'node:net';
import { MAX_HEAD_BYTES } from '../../lib/runtime/head-size.ts';
import { isLoopback } from '../../lib/runtime/loopback.ts';
import { type Egress, hostAndPortOf, relayFor, trustedBy } from '../../lib/runtime/outbound/egress.ts';
import type { CallFacts, Seller, Service } from '../protocol/protocol.ts';
import { OTHER_SERVICE } from '../protocol/providers.ts';
import { ConnectionPool } from '../transport/http1/connection-pool.ts';
import type {
  Dispatcher,
  OutgoingRequest,
  ResponseHandler,
  Transfer,
} from '../transport/http1/dispatcher.ts';
import { findHostProvider, type HostProvider } from './host-provider.ts';
import { failSoon } from './keyed-dispatcher.ts';
import { createProxyDispatcher } from './proxy-dispatcher.ts';
import { UnsentError } from './upstream-error.ts';

/** One service that calls are forwarded to. */
export type Upstream = {
  readonly name: string;
  readonly service: Service;
  /** The provider at its address, which may differ from `service`. Undefined for a tool server or an unknown host. */
  readonly host?: HostProvider | undefined;
  /** Whether its provider operates the host, as a regional one. False if any customer may own the name, as at Azure. */
  readonly isProviderHost?: boolean;
  /** Set if nobody named its address, which is then this provider's default. */
  readonly assumedProvider?: string | undefined;
  /** The scheme, host and port. */
  readonly origin: string;
  /** The path of its URL, exactly as configured. */
  readonly path: string;
  readonly paths: UpstreamPaths;
  /** Set if a joined sidecar hides the URL's path. `path` and `paths` are then placeholders. */
  readonly hiddenUrlDigest?: string | undefined;
  readonly timeouts: Pick<UpstreamTimeouts, 'headersMs' | 'bodyMs'>;
  /** Whether the provider bills a surcharge for keeping calls in one region. */
  readonly isRegional: boolean;
  /** The pricing for its models; undefined if they are priced by name only. Each upstream has its own object. */
  readonly seller?: Seller | undefined;
  /** Whether the upstream is a stand-in for a stdio server that the client runs. */
  readonly isStdio: boolean;
  /** The joined sidecar that `dispatcher` sends calls through, if any. Its `flyball-` headers are trusted. */
  readonly sidecarOrigin?: string;
  /** Set if the joined sidecar verifies AWS signatures. Maps a request target to the one that it receives. */
  readonly toSignedTarget?: ((target: string) => string) | undefined;
  /**
   * Set if the upstream is a stub for a single call that the client runs itself. See
   * front-ends/http/reservation-routes.ts.
   */
  readonly declared?: CallFacts;
  /** Set if the forward proxy's rules apply first, because nobody configured this upstream: the host's name in them. */
  readonly proxiedHost?: string | undefined;
  /** The configured name and URL, which may hint at the protocol. Empty if a client chose the name and URL. */
  readonly description: string;
  /** Set with `--hold-keys`: returns a header value with the keys that `dispatcher` sends for its placeholders. */
  readonly withKeys?: (value: string) => string;
  readonly dispatcher: Dispatcher;
};

/** The prefixes to which a request path may be appended, without a trailing slash. */
export type UpstreamPaths = {
  /** The path of the base URL. */
  readonly base: string;
  /** The base path without the API version. */
  readonly root: string;
  /** The root of the server. */
  readonly origin: '';
};

/** Whether `path` is `prefix` or a path below it. `prefix` is literal, and has no trailing slash. */
export function isBelow(path: string, prefix: string): boolean {
  return `${path}/`.startsWith(`${prefix}/`);
}

/** Returns a copy of the upstream that calls `onDispatch` before each of its requests. */
export function withDispatchHook(upstream: Upstream, onDispatch: () => void): Upstream {
  const dispatcher: Dispatcher = {
    dispatch: (request, handler) => {
      onDispatch();
      return upstream.dispatcher.dispatch(request, handler);
    },
    destroy: () => Promise.resolve(),
  };
  return { ...upstream, dispatcher };
}

/** The timeouts of an upstream. If one is undefined, each call sets its own. */
export type UpstreamTimeouts = {
  readonly connectMs: number;
  /** Maximum time from sending the request to receiving the response headers. */
  readonly headersMs: number | undefined;
  /** Maximum time between two response chunks. */
  readonly bodyMs: number | undefined;
};

/** Options for connecting to upstreams. */
export type UpstreamOptions = Egress & {
  readonly timeouts: UpstreamTimeouts;
  /** Resolves the upstream's host name, unless a proxy does so. Defaults to the system resolver. */
  readonly lookup?: LookupFunction | undefined;
  /**
   * Reuses the dispatcher of another upstream with the same origin, so that each server has a single connection pool.
   */
  readonly dispatcher?: Dispatcher | undefined;
};

/** The maximum connection age. After a DNS change, new calls may go to the old address for this long. */
const MAX_CONNECTION_AGE_MS = 60_000;

/** Creates an upstream. `url` must be http or https, without credentials, query or fragment. */
export function createUpstream(name: string, url: URL, service: Service, options: UpstreamOptions): Upstream {
  const { timeouts, dispatcher = createRegional(url, service, options) } = options;
  const host = service === OTHER_SERVICE ? undefined : findHostProvider(url);
  return {
    name,
    service,
    host,
    timeouts,
    dispatcher,
    origin: url.origin,
    path: url.pathname,
    paths: toPaths(url.pathname, service),
    isRegional: isRegional(url, host?.provider ?? service),
    seller:
      service.sellerAt?.(url) ??
      (host === undefined ? gatewayAt(url, service) : host.provider.sellerAt?.(url)),
    isStdio: false,
    description: `${name} ${url.href}`,
  };
}

/** Returns the prefixes of an upstream whose URL has this path. */
export function toPaths(path: string, { version }: Service): UpstreamPaths {
  const base = path.replace(/\/+$/, '');
  return {
    base,
    root: base.endsWith(version) ? base.slice(0, base.length - version.length) : base,
    origin: '',
  };
}

/**
 * Returns the seller for an unknown host. A local or plain HTTP server has none, because it probably runs open models at
 * no charge.
 */
function gatewayAt({ protocol, hostname }: URL, service: Service): Seller | undefined {
  const isRemote = protocol === 'https:' && !isLoopback(hostname.replace(/^\[|\]$/g, ''));
  return isRemote && service !== OTHER_SERVICE
    ? { name: '(gateway)', billing: 'list', isGateway: true }
    : undefined;
}

function isRegional({ hostname, pathname }: URL, { regionalHosts, regions }: Service): boolean {
  return regionalHosts?.test(hostname) ?? regions?.originOf(pathname) !== regions?.globalOrigin;
}

function createRegional(url: URL, { regions }: Service, options: UpstreamOptions): Dispatcher {
  if (regions?.globalOrigin !== url.origin) return createDispatcher(url, options);
  // Created eagerly, so that an invalid proxy URL fails at startup rather than during a call.
  const global = createDispatcher(url, options);
  return new RegionalDispatcher(regions.originOf, (at) =>
    at.origin === url.origin ? global : createDispatcher(at, options),
  );
}

function createDispatcher(url: URL, options: UpstreamOptions): Dispatcher {
  const { timeouts, cas, podCas, proxy, lookup } = options;
  const open = (more: readonly string[]): Dispatcher => {
    const pool = {
      connectMs: timeouts.connectMs,
      maxAgeMs: MAX_CONNECTION_AGE_MS,
      maxHeadBytes: MAX_HEAD_BYTES,
      ca: trustedBy({ cas: [...cas, ...more] }),
      lookup,
      relay: relayFor(options, hostAndPortOf(url).host),
    };
    return proxy === undefined ? new ConnectionPool(url, pool) : createProxyDispatcher(url, proxy, pool);
  };
  const mayUseTls = url.protocol === 'https:' || proxy !== undefined;
  return podCas !== undefined && mayUseTls ? new TrustingDispatcher(podCas, open) : open([]);
}

/** Maximum number of regions, more than any provider has. A limit is needed because callers choose the names. */
const MAX_REGIONS = 128;

/** A dispatcher for a provider with a host in each region. The path of a request names the region. */
export class RegionalDispatcher implements Dispatcher {
  readonly #originOf: (target: string) => string;
  readonly #open: (url: URL) => Dispatcher;
  readonly #dispatchers = new Map<string, Dispatcher>();

  /** `open` is called once for each origin, at its first request. */
  constructor(originOf: (target: string) => string, open: (url: URL) => Dispatcher) {
    this.#originOf = originOf;
    this.#open = open;
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const origin = this.#originOf(request.target);
    const known = this.#dispatchers.get(origin);
    if (known === undefined && this.#dispatchers.size >= MAX_REGIONS)
      return failSoon(
        handler,
        new UnsentError(
          `The sidecar has reached its maximum of ${MAX_REGIONS} regions: check the location in the request.`,
        ),
      );
    const dispatcher = known ?? this.#open(new URL(origin));
    if (known === undefined) this.#dispatchers.set(origin, dispatcher);
    return dispatcher.dispatch(request, handler);
  }

  async destroy(): Promise<void> {
    await Promise.all([...this.#dispatchers.values()].map((dispatcher) => dispatcher.destroy()));
  }
}

type PodCas = NonNullable<Egress['podCas']>;

/**
 * Maximum number of replaced dispatchers that are kept open for their in-flight calls. Beyond this, the oldest is
 * destroyed together with its calls.
 */
const MAX_EARLIER = 16;

/**
 * A dispatcher for an origin whose CAs can change. Each change opens a new dispatcher; calls in flight finish on the
 * old one.
 */
class TrustingDispatcher implements Dispatcher {
  readonly #cas: PodCas;
  readonly #open: (certificates: readonly string[]) => Dispatcher;
  readonly #earlier: Dispatcher[] = [];
  #trusted: readonly string[] = [];
  #current: Dispatcher;

  /** Calls `open` for the current certificates. Only this first call of `open` may throw. */
  constructor(cas: PodCas, open: (certificates: readonly string[]) => Dispatcher) {
    this.#cas = cas;
    this.#open = open;
    this.#current = open(this.#trusted);
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const { certificates } = this.#cas;
    if (certificates !== this.#trusted) {
      this.#trusted = certificates;
      if (this.#earlier.push(this.#current) > MAX_EARLIER) void this.#earlier.shift()?.destroy();
      this.#current = this.#open(certificates);
    }
    return this.#current.dispatch(request, handler);
  }

  async destroy(): Promise<void> {
    await Promise.all([...this.#earlier, this.#current].map((dispatcher) => dispatcher.destroy()));
  }
}
