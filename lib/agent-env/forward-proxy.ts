// The variables that send an agent's other HTTP calls through the forward proxy of its sidecar.

import { withLoopback } from './base-urls.ts';

/** Cloud SDKs get their credentials from these hosts, and the forward proxy does not connect to them. */
const METADATA_HOSTS = [
  '169.254.169.254',
  '169.254.170.2',
  '169.254.170.23',
  '100.100.100.200',
  'metadata.google.internal',
];

/**
 * Returns the proxy variables for the sidecar at the URL `proxy`. Programs read either the upper-case or the lower-case
 * name, and Node reads them only if explicitly enabled.
 */
export function proxyVariables(proxy: string): Record<string, string> {
  return {
    HTTP_PROXY: proxy,
    HTTPS_PROXY: proxy,
    http_proxy: proxy,
    https_proxy: proxy,
    NODE_USE_ENV_PROXY: '1',
  };
}

/**
 * Adds the hosts that must be reached directly to a NO_PROXY list, which already has the loopback hosts. A `*` entry is
 * dropped, because it is meant for the user's own proxy. The sidecar still honors `*` when it uses that proxy.
 */
export function withDirectHosts(list: string, more: readonly string[] = []): string {
  const own = list === '*' ? withLoopback('') : list;
  return [...new Set([...own.split(','), ...METADATA_HOSTS, ...more])].join(',');
}
