// The services behind the sidecar: by name, where they are and which protocol they speak.

import { readFileSync } from 'node:fs';
import { Problem } from '../../runtime/problem.ts';
import { ConnectionPool } from '../http1/connection-pool.ts';
import type { Dispatcher } from '../http1/dispatcher.ts';
import { McpEndpoints } from '../protocol/mcp/endpoints.ts';
import type { Service } from '../protocol/protocol.ts';
import type { PodCas } from './pod-cas.ts';
import { createProxyDispatcher, type UpstreamProxy } from './proxy-dispatcher.ts';
import { TrustingDispatcher } from './trusting-dispatcher.ts';

/** One service that calls are forwarded to. */
export type Upstream = {
  readonly name: string;
  readonly service: Service;
  /** Scheme, host and port. */
  readonly origin: string;
  /** Of its URL, as it was written. */
  readonly path: string;
  readonly paths: UpstreamPaths;
  readonly timeouts: Pick<UpstreamTimeouts, 'headersMs' | 'bodyMs'>;
  /** It bills a surcharge for keeping calls in one region. */
  readonly isRegional: boolean;
  /** It stands in for a server that the caller runs: `http-proxy/stdio-route.ts`. */
  readonly isStdio: boolean;
  readonly mcpEndpoints: McpEndpoints;
  readonly dispatcher: Dispatcher;
};

/** What requests may be appended to, each without a slash at its end. */
export type UpstreamPaths = {
  /** Of the base URL. */
  readonly base: string;
  /** The same without the version of the API. */
  readonly root: string;
  /** Of the whole server. */
  readonly origin: '';
};

/** How long an upstream may take. What is undefined is left to each call. */
export type UpstreamTimeouts = {
  readonly connectMs: number;
  /** From the request sent to the head of the answer. */
  readonly headersMs: number | undefined;
  /** Between two pieces of the answer. */
  readonly bodyMs: number | undefined;
};

/** What is needed to reach upstreams. */
export type UpstreamOptions = {
  readonly timeouts: UpstreamTimeouts;
  /** A file of PEM certificates to trust beside the system's; undefined = none. */
  readonly caFile: string | undefined;
  /** Trusted beside both. */
  readonly podCas?: PodCas | undefined;
  readonly proxy: UpstreamProxy | undefined;
  /** That of another upstream at the same origin: one server has one pool. */
  readonly dispatcher?: Dispatcher | undefined;
};

/** Largest head of an answer accepted, in bytes. */
const MAX_HEAD_BYTES = 32 * 1_024;

/** So long after a change in DNS, new calls may still go to the old address. */
const MAX_CONNECTION_AGE_MS = 60_000;

/** Opens the way to a service. `url` must be http or https, without credentials, query or fragment. */
export function createUpstream(name: string, url: URL, service: Service, options: UpstreamOptions): Upstream {
  const { timeouts, dispatcher = createDispatcher(url, options) } = options;
  const base = url.pathname.replace(/\/+$/, '');
  const root = base.endsWith(service.version) ? base.slice(0, base.length - service.version.length) : base;
  return {
    ...{ name, service, timeouts, dispatcher },
    origin: url.origin,
    path: url.pathname,
    paths: { base, root, origin: '' },
    isRegional: service.regionalHosts?.test(url.hostname) ?? false,
    isStdio: false,
    mcpEndpoints: new McpEndpoints(`${name} ${url.href}`),
  };
}

function createDispatcher(url: URL, { timeouts, caFile, podCas, proxy }: UpstreamOptions): Dispatcher {
  const named = caFile === undefined ? [] : [readCaFile(caFile)];
  const open = (more: readonly string[]): Dispatcher => {
    const pool = {
      connectMs: timeouts.connectMs,
      maxAgeMs: MAX_CONNECTION_AGE_MS,
      maxHeadBytes: MAX_HEAD_BYTES,
      ca: trustedWith([...named, ...more]),
    };
    return proxy === undefined ? new ConnectionPool(url, pool) : createProxyDispatcher(url, proxy, pool);
  };
  const mayUseTls = url.protocol === 'https:' || proxy !== undefined;
  return podCas !== undefined && mayUseTls ? new TrustingDispatcher(podCas, open) : open([]);
}

/** The system's certificates and these: naming a private one must not distrust all others. */
function trustedWith(certificates: readonly string[]): string[] | undefined {
  if (certificates.length === 0) return undefined;
  return [...process.getBuiltinModule('node:tls').getCACertificates('default'), ...certificates];
}

function readCaFile(caFile: string): string {
  try {
    return readFileSync(caFile, 'utf8');
  } catch (error) {
    throw new Problem('INVALID', `the certificates ${caFile} cannot be read`, error);
  }
}
