// The way to an upstream where the environment names a proxy. undici knows tunnels, passwords and NO_PROXY; it takes much memory, and is
// loaded only here.

import { Problem } from '../../runtime/problem.ts';
import type { PoolOptions } from '../http1/connection-pool.ts';
import type { Dispatcher } from '../http1/dispatcher.ts';
import { UndiciTransfer } from './undici-transfer.ts';

/** Proxies by the protocol of the upstream, '' for none, and a list of the hosts that need none. */
export type UpstreamProxy = {
  readonly httpProxy: string;
  readonly httpsProxy: string;
  readonly noProxy: string;
};

const PROXY_SCHEME = /^(?:https?|socks5?):$/;

/** Throws a Problem (INVALID) where a proxy is no URL; that is not quoted, since it may hold a password. */
export function createProxyDispatcher(
  { origin }: URL,
  proxy: UpstreamProxy,
  { connectMs, maxHeadBytes, ca }: Omit<PoolOptions, 'maxAgeMs'>,
): Dispatcher {
  if (
    [proxy.httpProxy, proxy.httpsProxy].some(
      (url) => url !== '' && !PROXY_SCHEME.test(URL.parse(url)?.protocol ?? ''),
    )
  )
    throw new Problem(
      'INVALID',
      'HTTPS_PROXY or HTTP_PROXY is not the URL of a proxy: write http://HOST:PORT',
    );
  const tls = ca === undefined ? {} : { ca };
  const settings = { maxHeaderSize: maxHeadBytes, pipelining: 1, connect: { timeout: connectMs, ...tls } };
  const loading = import('undici').then(
    ({ EnvHttpProxyAgent }) => new EnvHttpProxyAgent({ ...settings, ...proxy, requestTls: tls }),
  );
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
