// The hosts that agents call by their real addresses, and which of them are captured.

import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { coversHost, GovernedHosts } from '../../../core/providers/hosts.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import { destinationOf, hostOf, type ProxyDestination, portOf } from './destination.ts';
import { Host, type HostSources, isSameOrigin, namesOf, OWN_MACHINE, USUAL_OLLAMA } from './host.ts';
import { findAllProxy } from './next-hop.ts';

/** Maximum number of cached hosts, whose names clients choose. The connections of an evicted host close when idle. */
const MAX_HOSTS = 256;

/** A captured address at which only tools are declared. Unlike a model's host, it may speak another protocol than HTTP. */
export type ToolServer = {
  readonly upstream: string;
  readonly destination: ProxyDestination;
  /** Each `HOST:PORT` by which clients may call it. */
  readonly addresses: readonly string[];
  /** Whether it was declared with `https`. Otherwise its TLS connections are not intercepted. */
  readonly isSecure: boolean;
};

export class HostTable {
  readonly sources: HostSources;
  /** Whether any captured plain HTTP host may be called through a proxy. */
  readonly hasPlainRemote: boolean;
  readonly #providers: GovernedHosts;
  /** The DNS names that are captured at port 443. */
  #atUsualPort: readonly string[];
  /** The origin of each captured upstream, and of the local Ollama server. */
  #origins: readonly URL[];
  readonly #hosts = new BoundedMap<Host>(MAX_HOSTS);
  readonly #captured = new BoundedMap<URL>(MAX_HOSTS);

  /** `env` supplies ALL_PROXY, and the hosts that are specific to the user's account. */
  constructor({ options, ...sources }: HostSources, env: NodeJS.ProcessEnv) {
    this.sources = { ...sources, options: { ...options, proxy: options.proxy ?? findAllProxy(env) } };
    this.#providers = new GovernedHosts(env);
    this.#atUsualPort = this.#providers.names;
    const origins = [...sources.upstreams.values()].map(({ origin }) => new URL(origin));
    this.#origins = [...origins.filter(isCapturable), USUAL_OLLAMA];
    this.hasPlainRemote = origins.some((url) => isPlain(url) && !OWN_MACHINE.includes(hostOf(url)));
  }

  /** The DNS names and IP addresses for which TLS is intercepted. */
  get names(): readonly string[] {
    const own = this.#origins.filter((url) => !isPlain(url)).map(hostOf);
    return [...new Set(own.concat(this.#atUsualPort))];
  }

  /** Stops capturing TLS to the hosts with these `names`. Call it before `findCaptured`. */
  exclude(names: readonly string[]): void {
    this.#atUsualPort = this.#atUsualPort.filter((name) => !names.includes(name));
    this.#origins = this.#origins.filter((url) => isPlain(url) || !names.includes(hostOf(url)));
  }

  /** Each `HOST:PORT` to which connections are captured, possibly with duplicates. An IPv6 address has no brackets. */
  get addresses(): readonly string[] {
    return this.#origins.flatMap(addressesOf).concat(this.#atUsualPort.map((name) => `${name}:443`));
  }

  /** Lists the tool servers, in the order of their upstreams. */
  listToolServers(): readonly ToolServer[] {
    const declared = [...this.sources.upstreams.values()]
      .map(({ name, origin, service }) => ({ name, url: new URL(origin), isTool: service === OTHER_SERVICE }))
      .filter(({ url }) => this.#origins.some(({ origin }) => origin === url.origin));
    return declared.flatMap(({ name, url, isTool }) => {
      if (!isTool || (portOf(url) === 443 && coversHost(this.#providers.names, hostOf(url)))) return [];
      const addresses = addressesOf(url);
      const sharing = declared.filter((other) =>
        addressesOf(other.url).some((each) => addresses.includes(each)),
      );
      if (sharing[0]?.name !== name || !sharing.every((other) => other.isTool)) return [];
      const isSecure = sharing.some((other) => !isPlain(other.url));
      return { upstream: name, destination: destinationOf(url), addresses, isSecure };
    });
  }

  /** Returns the host at an origin, whether or not it is captured. */
  at(url: URL): Host {
    const host = this.#hosts.get(url.href) ?? new Host(url, this.#providers, this.sources);
    this.#hosts.setNewest(url.href, host);
    return host;
  }

  /** Returns the host of a Host header or a CONNECT, or undefined if it is not captured. */
  findCaptured(scheme: 'http' | 'https', authority: string): Host | undefined {
    const given = `${scheme}://${authority}`;
    const known = this.#captured.get(given);
    if (known !== undefined) return this.at(known);
    const url = /^[\w.:[\]-]+$/.test(authority) ? URL.parse(given) : null;
    if (url === null) return undefined;
    const isProvider = scheme === 'https' && url.port === '' && coversHost(this.#atUsualPort, hostOf(url));
    if (!isProvider && !this.#origins.some((origin) => isSameOrigin(origin, url))) return undefined;
    this.#captured.set(given, url);
    return this.at(url);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#hosts.values()].map((host) => host.close()));
  }
}

const isPlain = ({ protocol }: URL): boolean => protocol === 'http:';

const addressesOf = (url: URL): readonly string[] => namesOf(url).map((name) => `${name}:${portOf(url)}`);

/** Whether calls to this URL can be captured. A certificate covers only valid DNS names and IP addresses. */
function isCapturable(url: URL): boolean {
  return isPlain(url) || /^[a-z\d.:-]+$/.test(hostOf(url));
}
