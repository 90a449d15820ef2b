// Envoy as a typical sidecar: one worker, keep-alive connections, and a local rate limit that no benchmark reaches.
// Defaults that a limit does not need are off: request ids, and the router's statistics by status.

import { installedPath } from '../proof/installed.ts';
import type { ConfiguredProxy, Site } from './configured-proxy.ts';

export const ENVOY: ConfiguredProxy = {
  programs: [installedPath('envoy', 'envoy/_bin/envoy')],
  versionFlag: '--version',
  fix: '`make .cache/proof/envoy/.installed` installs it, or says why not',
  fileName: 'envoy.yaml',
  words: (file) => [
    '--config-path',
    file,
    '--concurrency',
    '1',
    '--disable-hot-restart',
    '--log-level',
    'error',
  ],
  configuration,
};

const TYPES = 'type.googleapis.com/envoy.extensions';

function configuration({ port, upstream }: Site): string {
  return `static_resources:
  listeners:
    - address: {socket_address: {address: 127.0.0.1, port_value: ${port}}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": ${TYPES}.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: calls
                generate_request_id: false
                route_config:
                  virtual_hosts:
                    - {name: all, domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: provider, timeout: 0s}}]}
                http_filters:
                  - name: envoy.filters.http.local_ratelimit
                    typed_config:
                      "@type": ${TYPES}.filters.http.local_ratelimit.v3.LocalRateLimit
                      stat_prefix: limit
                      token_bucket: {max_tokens: 100000000, tokens_per_fill: 100000000, fill_interval: 60s}
                      filter_enabled: {runtime_key: limit_enabled, default_value: {numerator: 100}}
                      filter_enforced: {runtime_key: limit_enforced, default_value: {numerator: 100}}
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": ${TYPES}.filters.http.router.v3.Router
                      dynamic_stats: false
  clusters:
    - name: provider
      type: STATIC
      load_assignment:
        cluster_name: provider
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: ${new URL(upstream).port}}}}
`;
}
