// The destinations that a pod should reach only through its sidecar. For each, it records how strongly a direct
// connection indicates a bypass.

import { isIP } from 'node:net';
import { defaultOrigin } from '../../../core/providers/catalog.ts';
import { providerOf, standardProviders } from '../../../lib/agent-env/base-urls.ts';
import { isLoopback } from '../../../lib/runtime/loopback.ts';
import type { ProxySettings } from '../../../lib/runtime/outbound/egress.ts';
import { endpointOf } from '../../../lib/runtime/sockets/endpoint.ts';
import type { Provider } from '../../protocol/providers.ts';
import type { Upstream } from '../../upstream/upstream.ts';

export type Destination = {
  /** The name of the upstream, or of its provider. */
  readonly upstream: string;
  /** A host name or IP address. */
  readonly host: string;
  readonly port: number;
  /**
   * Whether this is the only site at its address and port. `if-service` means that this is true only if its name
   * resolves to a cluster Service.
   */
  readonly isAlone: boolean | 'if-service';
  /** The networks that only this destination's provider uses, in CIDR notation. */
  readonly networks: readonly string[];
};

export type PodRoutes = {
  readonly destinations: readonly Destination[];
  /** The ports of proxies and gateways inside the pod. They open connections on behalf of the sidecar. */
  readonly proxyPorts: readonly number[];
};

/** The address of an upstream. The service of a joined sidecar's upstream is unknown. */
export type ConfiguredUpstream = Pick<Upstream, 'name' | 'origin'> & {
  readonly paths: Pick<Upstream['paths'], 'root'>;
  readonly service?: Upstream['service'];
};

/** The ports on which a CDN or an ingress may serve several sites, distinguished by host name. */
const WEB_PORTS: ReadonlySet<number> = new Set([80, 443, 8_080, 8_443]);

/**
 * Returns the destinations to watch. These are the sidecar's upstreams, plus each provider's default address, even if a
 * different address is configured. A catalog provider is watched only if the agent has its key: resolving them all
 * would take hundreds of lookups, and many share CDN addresses.
 */
export function toPodRoutes(
  upstreams: readonly ConfiguredUpstream[],
  providers: readonly Provider[],
  proxy: ProxySettings | undefined,
  hasKey: (variable: string) => boolean = () => false,
): PodRoutes {
  const proxies = [proxy?.httpProxy, proxy?.httpsProxy]
    .flatMap((text = '') => URL.parse(text.includes('://') ? text : `http://${text}`) ?? [])
    .map(endpointOf);
  const configured = upstreams.map((upstream) => ({ upstream, ...endpointOf(new URL(upstream.origin)) }));
  const gateways = configured.filter(({ upstream }) =>
    providers.some((each) => each === upstream.service && each.url?.origin !== upstream.origin),
  );
  const used = [
    ...standardProviders(providers),
    ...providers.filter(({ catalog }) => catalog?.keys?.some(hasKey)),
  ];
  const usual = used.flatMap(({ name, catalog, url: own, ownNetworks = [] }): Destination[] => {
    const url = catalog ? URL.parse(defaultOrigin(catalog) ?? '') : own;
    if (!url) return [];
    const { address, port } = endpointOf(url);
    return [{ upstream: name, host: address, port, isAlone: false, networks: ownNetworks }];
  });
  // Skip servers inside the pod, because their health probes also connect to them. Skip proxies, because they can lead
  // to any site.
  const outside = configured
    .filter(({ address }) => !isLoopback(address))
    .filter(({ address, port }) => !proxies.some((each) => each.address === address && each.port === port))
    .filter(({ upstream }) => !providers.some(({ url }) => url?.origin === upstream.origin))
    .map(({ upstream, address, port }) => ({
      upstream: providerOf(providers, upstream.name)?.name ?? upstream.name,
      host: address,
      port,
      isAlone: isAloneAt(upstream, address, port),
      networks: [],
    }));
  return {
    destinations: [...outside, ...usual],
    proxyPorts: [...proxies, ...gateways]
      .filter(({ address }) => isLoopback(address))
      .map(({ port }) => port),
  };
}

function isAloneAt({ paths }: ConfiguredUpstream, host: string, port: number): Destination['isAlone'] {
  // Other paths on that server may belong to unrelated services.
  if (paths.root !== '') return false;
  if (isIP(host) !== 0 || !WEB_PORTS.has(port)) return true;
  return /^[^.]+(?:\.[^.]+(?:\.svc(?:\..*)?)?)?$/.test(host) ? 'if-service' : false;
}
