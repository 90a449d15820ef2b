// A dispatcher that reaches an upstream through the proxy in the environment. It uses undici, which supports tunnels
// and passwords. undici uses a lot of memory, so it is loaded only here.

import type { buildConnector as Undici } from 'undici';
import {
  type FenceRelay,
  hostAndPortOf,
  isInNoProxy,
  type ProxySettings,
  secureContextOf,
  toProxyUrl,
} from '../../lib/runtime/outbound/egress.ts';
import type { PoolOptions } from '../transport/http1/connection-pool.ts';
import type { Dispatcher } from '../transport/http1/dispatcher.ts';
import { UndiciTransfer } from './undici-transfer.ts';

/**
 * Creates a dispatcher that connects through the proxy.
 * @throws Problem (INVALID) if a proxy is not a URL. The message does not quote the value, which may contain a
 * password.
 */
export function createProxyDispatcher(
  url: URL,
  given: ProxySettings,
  { connectMs, maxHeadBytes, ca, relay }: Omit<PoolOptions, 'maxAgeMs'>,
): Dispatcher {
  const { origin } = url;
  const { host, port } = hostAndPortOf(url);
  const proxy = {
    httpProxy: toProxyUrl(given.httpProxy),
    httpsProxy: toProxyUrl(given.httpsProxy),
    // Decide here, so that a model call takes the same route as every other connection to its host.
    noProxy: isInNoProxy(host, port, given.noProxy) ? '*' : '',
  };
  // Pass a prebuilt context, because with `ca` each new connection would parse all certificates again.
  const tls = ca === undefined ? {} : { secureContext: secureContextOf(ca) };
  const settings = { pipelining: 1, connect: { timeout: connectMs, ...tls } };
  // Set `proxyTls` only for an HTTPS proxy, because it would also make undici use TLS with a SOCKS proxy.
  const atProxy = [proxy.httpProxy, proxy.httpsProxy].some((each) => /^https:/i.test(each)) && {
    proxyTls: tls,
  };
  const loading = import('undici').then(({ buildConnector, EnvHttpProxyAgent, Pool }) => {
    // undici's agent does not pass its options to proxy connections. Two cases still get less than `maxHeadBytes`.
    // Through a SOCKS proxy, undici ignores this factory, so a response's headers may total only 16 KiB. Over HTTP/2,
    // Node's default limits a response to 128 headers.
    const factory = (at: string | URL, options: object) =>
      new Pool(at, { ...options, maxHeaderSize: maxHeadBytes });
    return new EnvHttpProxyAgent({
      ...settings,
      ...(relay && { connect: throughRelay(relay, url, connectMs, buildConnector(settings.connect)) }),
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

/** Returns a connector that opens each connection to `url` in a tunnel of the relay. */
function throughRelay(
  relay: FenceRelay,
  url: URL,
  connectMs: number,
  startTls: Undici.connector,
): Undici.connector {
  return (options, done) => {
    // biome-ignore lint/plugin: this is the timeout of a socket.
    relay.open(hostAndPortOf(url), AbortSignal.timeout(connectMs)).then(
      (httpSocket) =>
        url.protocol === 'https:' ? startTls({ ...options, httpSocket }, done) : done(null, httpSocket),
      (error: Error) => done(error, null),
    );
  };
}
