// The proxy and trusted CAs that a process uses to reach other hosts. Model calls and all other outbound requests share
// these rules. The connection code is in client.ts, because this file is loaded when a sidecar starts.

import { BlockList, isIP, type Socket } from 'node:net';
import type { SecureContext } from 'node:tls';
import { isLoopback } from '../loopback.ts';
import { Problem } from '../problem.ts';

/** The proxy for each scheme ('' for none), and the hosts that bypass the proxy. */
export type ProxySettings = {
  readonly httpProxy: string;
  readonly httpsProxy: string;
  readonly noProxy: string;
};

export type Egress = {
  /** PEM certificates to trust in addition to Node's, which include those of NODE_EXTRA_CA_CERTS. */
  readonly cas: readonly string[];
  /** The pod's CAs, which are also trusted. They may change. */
  readonly podCas?: { readonly certificates: readonly string[] } | undefined;
  readonly proxy: ProxySettings | undefined;
  /** Set only in a fenced pod. */
  readonly relay?: FenceRelay | undefined;
};

/** The only way out of a fenced pod. */
export interface FenceRelay {
  /** Resolves to a socket connected to the destination. `signal` has no effect after that. */
  open(destination: HostAndPort, signal: AbortSignal): Promise<Socket>;
}

/** A host, in lower case and without brackets, and its port. */
export type HostAndPort = { readonly host: string; readonly port: number };

/** Returns the proxy configured in the environment, if any. Lowercase variables take precedence. */
export function proxyFromEnv(env: NodeJS.ProcessEnv): ProxySettings | undefined {
  const [httpsProxy = '', httpProxy = '', noProxy = ''] = ['https_proxy', 'http_proxy', 'no_proxy'].map(
    (name) => env[name] || env[name.toUpperCase()],
  );
  return httpProxy === '' && httpsProxy === '' ? undefined : { httpProxy, httpsProxy, noProxy };
}

/** Returns egress settings based only on the environment. */
export function egressFromEnv(env: NodeJS.ProcessEnv): Egress {
  return { cas: [], proxy: proxyFromEnv(env) };
}

/** Returns all certificates that are trusted now, or undefined for Node's defaults. */
export function trustedBy({ cas, podCas }: Omit<Egress, 'proxy'>): string[] | undefined {
  const certificates = [...cas, ...(podCas?.certificates ?? [])];
  if (certificates.length === 0) return undefined;
  // Configuring a private CA must not distrust all others.
  const all = [...process.getBuiltinModule('node:tls').getCACertificates('default'), ...certificates];
  // Deduplicate: a bundle repeats most certificates with different line breaks, and each costs time and memory to
  // parse.
  return [...new Map(all.map((pem) => [pem.replaceAll(/\s/g, ''), pem])).values()];
}

let shared: { readonly ca: readonly string[]; readonly context: SecureContext } | undefined;

/**
 * Returns a TLS context that trusts these certificates, or Node's defaults if there are none. The latest context is
 * cached and shared, because a bundle takes about 20 ms to parse and uses over 1 MB of memory.
 */
export function secureContextOf(ca: string[] = []): SecureContext {
  if (shared?.ca.length !== ca.length || shared.ca.some((pem, at) => pem !== ca[at])) {
    const context = process.getBuiltinModule('node:tls').createSecureContext(ca.length > 0 ? { ca } : {});
    shared = { ca, context };
  }
  return shared.context;
}

/**
 * Returns the proxy for a destination, or undefined to connect directly. HTTP_PROXY also serves TLS if HTTPS_PROXY is
 * not set.
 *
 * @throws Problem (INVALID) if that proxy is not a URL.
 */
export function proxyFor(
  proxy: ProxySettings | undefined,
  { host, port }: HostAndPort,
  isPlainHttp: boolean,
): URL | undefined {
  if (proxy === undefined || isInNoProxy(host, port, proxy.noProxy)) return undefined;
  const text = isPlainHttp ? proxy.httpProxy : proxy.httpsProxy || proxy.httpProxy;
  return text === '' ? undefined : new URL(toProxyUrl(text));
}

/** Returns the relay for a host, or undefined to connect directly. A fence does not separate the containers of a pod. */
export function relayFor({ relay }: Pick<Egress, 'relay'>, host: string): FenceRelay | undefined {
  return isLoopback(host) ? undefined : relay;
}

/** Returns the host of a URL, and its port or the default of its scheme. */
export function hostAndPortOf({ protocol, hostname, port }: URL): HostAndPort {
  const defaultPort = { 'https:': 443, 'socks:': 1080, 'socks5:': 1080 }[protocol] ?? 80;
  return { host: hostname.replace(/^\[|\]$/g, ''), port: port === '' ? defaultPort : Number(port) };
}

const PROXY_SCHEME = /^(?:https?|socks5?):$/;

/**
 * Normalizes the value of a proxy variable. The scheme defaults to HTTP, as in Python. `socks5h` becomes `socks5`,
 * because a SOCKS proxy always resolves names here.
 *
 * @throws Problem (INVALID) if it is not the URL of a proxy. The message does not quote it.
 */
export function toProxyUrl(text: string): string {
  if (text === '') return text;
  const url = text.includes('://') ? text.replace(/^socks5h:/i, 'socks5:') : `http://${text}`;
  // curl treats a `%` that starts no escape sequence as a literal, but undici would throw.
  if (PROXY_SCHEME.test(URL.parse(url)?.protocol ?? '')) return url.replaceAll(/%(?![\da-f]{2})/gi, '%25');
  throw new Problem('INVALID', 'invalid proxy URL in HTTPS_PROXY or HTTP_PROXY: expected http://HOST:PORT');
}

/**
 * Whether NO_PROXY matches the host, which is in lower case and without brackets. As in undici, `example.com` and
 * `.example.com` match the name and its subdomains, `*.example.com` only its subdomains, and `*` every host. Each may
 * specify a port. An entry may also be a network, such as 10.0.0.0/8.
 */
export function isInNoProxy(host: string, port: number, noProxy: string): boolean {
  const entries = noProxy.toLowerCase().match(/[^,\s]+/g) ?? [];
  const name = host.replace(/\.$/, '');
  const covers = (entry: string): boolean => {
    const [, pattern = entry, onlyPort = port] = /^(\[.+\]|[^:]+):(\d+)$/.exec(entry) ?? [];
    if (Number(onlyPort) !== port) return false;
    const domain = pattern.replace(/^\*?\.|\.$|[[\]]/g, '');
    return domain === '*' || name.endsWith(`.${domain}`) || (name === domain && !pattern.startsWith('*'));
  };
  return entries.some(covers) || isInNetworks(host, entries);
}

function isInNetworks(host: string, entries: readonly string[]): boolean {
  // A run asks about hundreds of names when it starts, and Node's pattern for IPv6 is expensive to compile.
  if (!/:|\d$/.test(host)) return false;
  const version = isIP(host);
  if (version === 0) return false;
  const [family, maxBits] = version === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const networks = new BlockList();
  for (const entry of entries) {
    const [, network = '', bits] = /^(.+)\/(\d+)$/.exec(entry) ?? [];
    if (isIP(network) === version && Number(bits) <= maxBits)
      networks.addSubnet(network, Number(bits), family);
  }
  return networks.check(host, family);
}
