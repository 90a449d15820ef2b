// Maps the real URL of a captured call to a path at the sidecar that the run has joined.
//
// Invariant: a call gets a path only if that sidecar would forward it to the URL that the client requested.

import { isCustomerHost } from '../../../core/providers/hosts.ts';
import { providerOf } from '../../../lib/agent-env/base-urls.ts';
import { digestUpstreamUrl } from '../../../lib/agent-env/upstream-url.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { isLoopback } from '../../../lib/runtime/loopback.ts';
import { OTHER_SERVICE, PROVIDERS } from '../../protocol/providers.ts';
import type { RequestHead } from '../../transport/http1/head.ts';
import type { UpstreamTarget } from '../../upstream/target.ts';
import { isBelow, type Upstream } from '../../upstream/upstream.ts';
import type { HostObserver } from '../capture/host-sighting.ts';
import { hostOf, portOf } from '../hosts/destination.ts';
import { CAPTURED_PATH } from '../http/forward-front-end.ts';
import { isSigned } from '../http/signed-requests.ts';

export type JoinedAddress = {
  /** The sidecar's URL, with the agent and the run in its path. */
  readonly url: URL;
  /** The URL of its forward proxy, with the agent and the run as credentials. Undefined if the run does not use it. */
  readonly proxy?: URL | undefined;
  /** The URL of each of the sidecar's upstreams, by name. */
  readonly upstreams: Readonly<Record<string, string>>;
  /** The digest of each of `upstreams` whose path the run does not know. */
  readonly upstreamDigests?: Readonly<Record<string, string>> | undefined;
  /** The origin of each catalog provider. An entry in `upstreams` with the same name takes precedence. */
  readonly catalog?: Readonly<Record<string, string>> | undefined;
  /** Whether the sidecar runs on this machine. */
  readonly isLocal: boolean;
  readonly isGateway?: boolean;
};

type BypassListeners = { readonly log: Pick<Log, 'warn'>; readonly observer?: HostObserver | undefined };

const MAX_REPORTED_HOSTS = 100;

const NOT_SERVED =
  'calls to this host are not governed, because the joined sidecar has no upstream for it: start flyball serve with --upstream NAME=API+URL';

export class JoinedRoutes {
  /** The name and URL of each upstream that is the same server for both machines. */
  readonly upstreams: readonly (readonly [string, string])[];
  readonly #base: string;
  readonly #isGateway: boolean;
  readonly #urls: ReadonlyMap<string, string>;
  readonly #digests: ReadonlyMap<string, string>;
  readonly #listeners: BypassListeners;
  readonly #reported = new Set<string>();

  constructor(
    { url, upstreams, upstreamDigests = {}, catalog, isLocal, isGateway = false }: JoinedAddress,
    listeners: BypassListeners,
  ) {
    this.#base = url.pathname.replace(/\/$/, '');
    // A loopback address of another machine refers to a different server.
    const isSameServer = (at: URL | null): boolean => at !== null && (isLocal || !isLoopback(hostOf(at)));
    this.#urls = new Map(
      Object.entries({ ...catalog, ...upstreams }).filter(([, text]) => isSameServer(URL.parse(text))),
    );
    this.upstreams = Object.entries(upstreams).filter(([name]) => this.#urls.has(name));
    this.#digests = new Map(Object.entries(upstreamDigests).filter(([name]) => this.#urls.has(name)));
    this.#isGateway = isGateway;
    this.#listeners = listeners;
  }

  /** Returns the call's path at the joined sidecar, or undefined if that sidecar cannot forward it. */
  pathOf(
    request: RequestHead,
    { path, below, pathAndQuery }: UpstreamTarget,
    upstream: Upstream,
  ): string | undefined {
    const { name, origin, service, paths } = upstream;
    const isServed =
      this.#isAt(name, origin + paths.root) || this.#isAt(name, origin + paths.root + service.version);
    if (isSigned(request, service) || (!isServed && upstream.host !== undefined))
      return this.#isPrivate(origin)
        ? undefined
        : this.relayPathOf(origin + paths[below] + pathAndQuery.replace(/\?.*/s, ''));
    if (!isServed) return undefined;
    if (service !== OTHER_SERVICE && providerOf(PROVIDERS, name) !== undefined)
      return `${this.#base}/${name}${path}`;
    // The path of a captured model call starts at the API root, but that of a named upstream starts at its URL.
    const version = below === 'root' ? paths.base.slice(paths.root.length) : '';
    return isBelow(path, version) ? `${this.#base}/upstream/${name}${path.slice(version.length)}` : undefined;
  }

  /** Whether the joined sidecar's upstream of this name has this URL. */
  #isAt(name: string, url: string): boolean {
    const digest = this.#digests.get(name);
    return digest === undefined ? this.#urls.get(name) === url : digest === digestUpstreamUrl(url);
  }

  /** Whether a gateway would refuse to relay to this origin: see capture/relayed-requests.ts. */
  #isPrivate(origin: string): boolean {
    return (
      this.#isGateway &&
      isCustomerHost(new URL(origin).hostname) &&
      !this.upstreams.some(([, url]) => new URL(url).origin === origin)
    );
  }

  /** Returns the path at which the joined sidecar routes a request by its real URL. */
  relayPathOf(url: string): string {
    return `${this.#base}${CAPTURED_PATH}?${url}`;
  }

  /** Reports a call that goes directly to its upstream, once for each host. */
  reportBypass({ name, origin }: Upstream): void {
    if (this.#reported.has(origin) || this.#reported.size >= MAX_REPORTED_HOSTS) return;
    this.#reported.add(origin);
    const { log, observer } = this.#listeners;
    log.warn(NOT_SERVED, { upstream: name, address: origin });
    const url = new URL(origin);
    observer?.seen({ host: hostOf(url), port: portOf(url), bypass: { upstream: name, warning: NOT_SERVED } });
  }
}
