// The request headers that load balancers, CDNs, access proxies and browsers are known to add.

const PREFIXES = [
  'akamai-',
  'cf-',
  'client-cert',
  'cloudfront-',
  'fastly-',
  'fly-',
  'gap-',
  'l5d-',
  'ngrok-',
  'sec-',
  'ssl-client-',
  'tailscale-',
  'teleport-',
  'x-akamai-',
  'x-amz-cf-',
  'x-amzn-',
  'x-apigateway-',
  'x-appgw-',
  'x-arr-',
  'x-auth-request-',
  'x-authentik-',
  'x-azure-',
  'x-b3-',
  'x-consumer-',
  'x-credential-',
  'x-datadog-',
  'x-envoy-',
  'x-fd-',
  'x-forwarded-',
  'x-goog-authenticated-',
  'x-goog-iap-',
  'x-kong-',
  'x-ms-client-principal',
  'x-ms-token-',
  'x-original-',
  'x-pomerium-',
  'x-ssl-',
  'x-teleport-',
  'x-vouch-',
  'x-webauth-',
];

const NAMES = new Set([
  'b3',
  'cdn-loop',
  'cookie',
  'forwarded',
  'origin',
  'pragma',
  'referer',
  'remote-email',
  'remote-groups',
  'remote-name',
  'remote-user',
  'true-client-ip',
  'via',
  'x-client-ip',
  'x-cloud-trace-context',
  'x-endpoint-api-userinfo',
  'x-real-ip',
  'x-replaced-path',
  'x-request-id',
  'x-request-start',
  'x-scheme',
  'x-serverless-authorization',
  'x-userinfo',
  'x-varnish',
]);

/** Clients send these themselves, to Cloudflare's AI Gateway and to its MCP servers. */
const OF_CLIENTS = /^cf-(?:aig-|account-id$)/;

/** Whether something between a caller and the gateway is known to add this header. `name` is in lower case. */
export function isIngressHeader(name: string): boolean {
  return (NAMES.has(name) || PREFIXES.some((prefix) => name.startsWith(prefix))) && !OF_CLIENTS.test(name);
}
