// A dispatcher that reaches an upstream through the proxy in the environment. It uses undici, which supports tunnels,
// passwords and NO_PROXY. undici needs much memory, so it is loaded only here.

import { BlockList, isIP } from 'node:net';
import { Problem } from '../../lib/runtime/problem.ts';
import type { PoolOptions } from '../transport/http1/connection-pool.ts';
import { secureContextOf } from '../transport/http1/connector.ts';
import type { Dispatcher } from '../transport/http1/dispatcher.ts';
import { UndiciTransfer } from './undici-transfer.ts';

/** The proxy for each upstream scheme ('' for none), and the hosts that bypass the proxy. */
export type UpstreamProxy = {
  readonly httpProxy: string;
  readonly httpsProxy: string;
  readonly noProxy: string;
};

const PROXY_SCHEME = /^(?:https?|socks5?):$/;

/** Throws a Problem (INVALID) if a proxy is not a URL. The value is not quoted, because it may contain a password. */
export function createProxyDispatcher(
  { origin, hostname }: URL,
  given: UpstreamProxy,
  { connectMs, maxHeadBytes, ca }: Omit<PoolOptions, 'maxAgeMs'>,
): Dispatcher {
  const proxy = {
    httpProxy: toProxyUrl(given.httpProxy),
    httpsProxy: toProxyUrl(given.httpsProxy),
    noProxy: isInNetworks(hostname, given.noProxy) ? '*' : given.noProxy,
  };
  // Given `ca`, each new connection would parse all certificates.
  const tls = ca === undefined ? {} : { secureContext: secureContextOf(...ca) };
  const settings = { pipelining: 1, connect: { timeout: connectMs, ...tls } };
  // With these options undici would speak TLS to a SOCKS proxy too.
  const atProxy = [proxy.httpProxy, proxy.httpsProxy].some((url) => /^https:/i.test(url)) && {
    proxyTls: tls,
  };
  const loading = import('undici').then(({ EnvHttpProxyAgent, Pool }) => {
    // The agent does not hand its own options to the connections to a proxy.
    const factory = (at: string | URL, options: object) =>
      new Pool(at, { ...options, maxHeaderSize: maxHeadBytes });
    return new EnvHttpProxyAgent({
      ...settings,
      ...proxy,
      requestTls: tls,
      ...atProxy,
      factory,
      clientFactory: factory,
    });
  });
  // A failure is reported to each call.
  const loaded = loading.catch(() => undefined);
  return {
    dispatch: (request, handler) => {
      const transfer = new UndiciTransfer(handler);
      loading
        .then((agent) => transfer.start(agent, origin, request))
        .catch((error: unknown) => transfer.onResponseError(undefined, error));
      return transfer;
    },
    destroy: async () => (await loaded)?.destroy(),
  };
}

/**
 * The scheme defaults to HTTP, as in Python. `socks5h` becomes `socks5`, because undici always lets a SOCKS proxy
 * resolve names.
 */
export function toProxyUrl(text: string): string {
  if (text === '') return text;
  const url = text.includes('://') ? text.replace(/^socks5h:/i, 'socks5:') : `http://${text}`;
  // curl takes a `%` that begins no escape for itself, and undici would throw.
  if (PROXY_SCHEME.test(URL.parse(url)?.protocol ?? '')) return url.replaceAll(/%(?![\da-f]{2})/gi, '%25');
  throw new Problem('INVALID', 'HTTPS_PROXY or HTTP_PROXY is not the URL of a proxy: write http://HOST:PORT');
}

/**
 * Whether the host is an address in one of the listed networks, such as 10.0.0.0/8. undici matches only names and
 * single addresses.
 */
export function isInNetworks(hostname: string, noProxy: string): boolean {
  const address = hostname.replace(/^\[|\]$/g, '');
  const version = isIP(address);
  if (version === 0) return false;
  const [family, maxBits] = version === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const networks = new BlockList();
  for (const entry of noProxy.split(/[,\s]/)) {
    const [, network = '', bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
    if (isIP(network) === version && Number(bits) <= maxBits)
      networks.addSubnet(network, Number(bits), family);
  }
  return networks.check(address, family);
}
