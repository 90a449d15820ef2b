// Starts to capture the calls that ignore the base URLs (docs/explanation/capture.md#capture).

import { abbreviateList } from '../../../core/common/abbreviate-list.ts';
import { providerOf } from '../../../lib/agent-env/base-urls.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toProxyUrl } from '../../../lib/runtime/outbound/egress.ts';
import { OWNER_ONLY } from '../../../lib/runtime/sockets/local-peer.ts';
import { hostOf, portOf } from '../hosts/destination.ts';
import type { HostSources } from '../hosts/host.ts';
import { HostTable } from '../hosts/host-table.ts';
import { CapturePort, type CapturePortOptions } from './capture-port.ts';
import type { Captured, CaptureOptions } from './captured.ts';
import { CapturedRequests, type UnknownRequestListener } from './captured-requests.ts';
import { type OtherHostHandler, observed, toOwnProxy, toTunnels } from './other-hosts.ts';

export type CaptureContext = {
  readonly table: HostSources;
  readonly proxy: CapturePortOptions['proxy'];
  /**
   * The sidecar's URL, and its handler for connections to other hosts. Set only if the agent uses the sidecar as its
   * proxy.
   */
  readonly ownProxy: { readonly url: URL; readonly take: OtherHostHandler } | undefined;
  readonly log: Pick<Log, 'warn'>;
};

const UNKNOWN_ENDPOINT =
  "a request to an unknown endpoint of a model provider was forwarded without being counted: to govern all of the provider's paths, add it with --upstream";

const MAX_LISTED_HOSTS = 10;

/** Starts listening, and resolves to the settings for the agent's hooks. Close it after the HTTP port. */
export async function openCapture(
  { mode, certify, observer, isOldGoClient }: CaptureOptions,
  { table, proxy, ownProxy, log }: CaptureContext,
  portInPod?: number,
): Promise<Captured & { close(): Promise<void> }> {
  const hosts = new HostTable(table, process.env);
  const { options } = hosts.sources;
  const wanted = hosts.names;
  const certificates = await certify(wanted);
  // A pod keeps its certificates when its sidecar is upgraded, because a new CA would make every captured call of its
  // agents fail.
  const certified = new Set(certificates.servers.flatMap(({ names }) => names));
  const lacking = wanted.filter((name) => !certified.has(name));
  if (lacking.length > 0) {
    hosts.exclude(lacking);
    log.warn('these hosts are not captured until the pod is replaced', {
      address: abbreviateList(lacking, MAX_LISTED_HOSTS, ','),
    });
  }
  const listeners = { onUnknown: warnOncePerHost(log), observer };
  const hop = ownProxy?.url ?? toPlainHop(options.proxy);
  const others = mode === 'all' ? toTunnels(options, toOwnProxy(hop)) : toOwnProxy(hop);
  const viaOwn = ownProxy && { httpProxy: '', httpsProxy: ownProxy.url.href, noProxy: '' };
  const server = new CapturePort({
    hosts,
    certificates,
    proxy,
    requests: {
      http: new CapturedRequests('http', hosts, listeners),
      https: new CapturedRequests('https', hosts, listeners),
    },
    others: ownProxy?.take ?? observed(others, observer),
    // A tunnel uses the owner's proxy, and reaches the owner's other ports under the owner's account.
    accounts: portInPod === undefined ? OWNER_ONLY : 'any',
    isOldGoClient,
    tunnelOptions: { ...options, proxy: viaOwn ?? options.proxy },
    isOwnHost: (authority) => ownProxy !== undefined && authority.endsWith(`:${ownProxy.url.port}`),
    observer,
    log,
  });
  const { port, tools } = await server.listen(portInPod);
  return {
    mode,
    port,
    tools,
    ca: certificates.ca,
    names: lacking.length > 0 ? hosts.names : wanted,
    addresses: [...hosts.addresses, ...(hop === undefined ? [] : [`${hostOf(hop)}:${portOf(hop)}`])],
    isGeminiUsual:
      table.upstreams.get('gemini')?.origin === providerOf(table.providers, 'gemini')?.url?.origin,
    close: () => {
      server.close();
      return hosts.close();
    },
  };
}

/** Returns a listener that warns once per host. Only catalog hosts are tracked, so memory usage is bounded. */
function warnOncePerHost(log: CaptureContext['log']): UnknownRequestListener {
  const reported = new Set<string>();
  return (host, path) => {
    if (reported.has(host)) return;
    reported.add(host);
    // Log only the start of the path, because later segments may identify a user or a resource.
    log.warn(UNKNOWN_ENDPOINT, { address: host + path.split('/', 3).join('/') });
  };
}

/**
 * Returns the proxy that the agent uses for TLS connections, but only if the sidecar can read the CONNECT requests sent
 * to it.
 */
function toPlainHop(proxy: HostSources['options']['proxy']): URL | undefined {
  const url = URL.parse(toProxyUrl(proxy?.httpsProxy || proxy?.httpProxy || ''));
  return url?.protocol === 'http:' ? url : undefined;
}
