// All upstreams of a sidecar: the providers, and what the user named.

import { Problem } from '../../runtime/problem.ts';
import { disguiseProblem, providerOf } from '../../wire/base-urls.ts';
import { knownEnvironments, PROXY_VARIABLES } from '../../wire/told-environment.ts';
import { OTHER_SERVICE, type Provider } from '../protocol/providers.ts';
import type { SidecarSettings } from '../settings.ts';
import type { UpstreamProxy } from './proxy-dispatcher.ts';
import { createUpstream, type Upstream } from './upstream.ts';

/** The upstreams and how to let go of them. */
export type UpstreamTable = {
  readonly upstreams: ReadonlyMap<string, Upstream>;
  close(): Promise<void>;
};

/**
 * Opens every upstream; those of the settings replace `builtIn` ones of the same name, and these the usual ones. Throws a Problem (INVALID) when a
 * provider is given a name under which its calls would not be read, or when the certificates or a proxy's URL cannot be read.
 */
export function openUpstreams(
  settings: SidecarSettings,
  providers: readonly Provider[],
  builtIn: ReadonlyMap<string, URL>,
): UpstreamTable {
  const upstreams = new Map<string, Upstream>();
  const dispatchers = new Map<string, Upstream['dispatcher']>();
  const options = {
    timeouts: {
      connectMs: settings.connectTimeout,
      headersMs: settings.upstreamTimeout,
      bodyMs: settings.streamTimeout,
    },
    caFile: settings.upstreamCa,
    proxy: findProxy(settings),
  };
  const usual = providers.map(({ name, url }) => [name, url] as const);
  for (const [name, url] of new Map([...usual, ...builtIn, ...(settings.upstreams ?? [])])) {
    const disguise = disguiseProblem(providers, name, url);
    if (disguise !== undefined) throw new Problem('INVALID', disguise);
    const service = providerOf(providers, name) ?? providerAt(providers, url) ?? OTHER_SERVICE;
    const upstream = createUpstream(name, url, service, {
      ...options,
      dispatcher: dispatchers.get(url.origin),
    });
    dispatchers.set(url.origin, upstream.dispatcher);
    upstreams.set(name, upstream);
  }
  return {
    upstreams,
    close: async () => {
      await Promise.all([...dispatchers.values()].map((dispatcher) => dispatcher.destroy()));
    },
  };
}

function providerAt(providers: readonly Provider[], { hostname }: URL): Provider | undefined {
  return providers.find(({ url, isKnownByHost }) => isKnownByHost && url.hostname === hostname);
}

/** The proxy of our own environment; in a pod that of the first container that has one. */
export function findProxy({ containers }: SidecarSettings): UpstreamProxy | undefined {
  for (const env of knownEnvironments(process.env, containers, PROXY_VARIABLES)) {
    const [httpsProxy = '', httpProxy = '', noProxy = ''] = ['https_proxy', 'http_proxy', 'no_proxy'].map(
      (name) => [env[name], env[name.toUpperCase()]].find((value) => value !== undefined && value !== ''),
    );
    if (httpProxy !== '' || httpsProxy !== '') return { httpProxy, httpsProxy, noProxy };
  }
  return undefined;
}
