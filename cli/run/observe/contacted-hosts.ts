// Collects the hosts that a command contacted without being governed, and decides which of those contacts are bypasses.
//
// A bypass is a connection to a model provider or to a named upstream, or a request that looks like a model call. Any
// other host, such as github.com, is only listed.

import { isIP } from 'node:net';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { closestApi, findHost, type HostApi, isUnlistedHost } from '../../../core/providers/hosts.ts';
import type { NamedUpstreams } from '../../../lib/agent-env/base-urls.ts';
import { isLoopback } from '../../../lib/runtime/loopback.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { formatEndpoint, toPlainAddress } from '../../../lib/runtime/sockets/endpoint.ts';
import type { HostObserver, HostSighting } from '../../../sidecar/front-ends/capture/host-sighting.ts';
import { hostOf, portOf } from '../../../sidecar/front-ends/hosts/destination.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { toModelUpstream } from '../../capture/model-paths.ts';
import { consumeHookReports } from './hook-reports.ts';

/** An entry of `bypasses` or `otherHosts` in the JSON summary. */
export type ContactedHost = {
  /** A hostname, or an IP address if only the socket was seen. */
  readonly host: string;
  readonly port: number;
  /** The provider or upstream that the host belongs to, if known. */
  readonly upstream?: string | undefined;
  readonly program?: string | undefined;
  /** A hint on how to govern calls to this host. */
  readonly hint: string;
};

export type HostLists = {
  readonly bypasses: readonly ContactedHost[];
  readonly otherHosts: readonly ContactedHost[];
  /** True if a list was full, so that some hosts are missing. */
  readonly hostsTruncated: boolean;
};

/** Maximum size of each list. The lists are capped separately, so ordinary hosts never displace a bypass. */
const MAX_HOSTS = 100;

const MAX_ADDRESSES = 4_096;

const MAX_PROGRAM_LENGTH = 32;

const READ_INTERVAL_MS = 1_000;

const SCHEMES: Readonly<Record<number, string>> = { 80: 'http', 443: 'https', 8080: 'http', 8443: 'https' };

const HOST_NAME = /^[\w.-]{1,253}$/;

const OWN_RESOLVER = {
  warning: 'a program connected to its IP address: connect by name, or use the base URL',
};

export class ContactedHosts implements HostObserver {
  readonly #bypasses = new Map<string, ContactedHost>();
  readonly #others = new Map<string, ContactedHost>();
  /** The addresses that the hooks have reported, keyed by `PID ADDRESS`. */
  readonly #reported = new BoundedMap<true>(MAX_ADDRESSES);
  /** Upstream names, by address. */
  readonly #named: ReadonlyMap<string, string>;
  #isTruncated = false;
  #hooks:
    | { readonly folder: string; readonly sidecarPort: number; readonly timer: NodeJS.Timeout }
    | undefined;

  /** `named` contains the user's upstreams. A direct connection to any of them also counts as a bypass. */
  constructor(named: NamedUpstreams = new Map()) {
    this.#named = new Map(
      [...named].map(([name, url]) => [formatEndpoint({ address: hostOf(url), port: portOf(url) }), name]),
    );
  }

  /** Reads the reports of the hooks from this folder, until `stopReading`. Requests to the sidecar are ignored. */
  startReading(folder: string, sidecar: URL): void {
    const timer = setInterval(() => this.#read(), READ_INTERVAL_MS).unref();
    this.#hooks = { folder, sidecarPort: portOf(sidecar), timer };
  }

  /** Reads the last reports. Call it before the folder is removed. */
  stopReading(): void {
    this.#read();
    clearInterval(this.#hooks?.timer);
    this.#hooks = undefined;
  }

  seen(sighting: HostSighting): void {
    const host = toPlainAddress(sighting.host.toLowerCase().replace(/\.$/, ''));
    const { port } = sighting;
    if (!isValidAddress(host, port)) return;
    const key = formatEndpoint({ address: host, port });
    // Return early for a known host: most reports are repeats, and the provider lookup is expensive.
    if (this.#others.has(key) && !sighting.posted && !sighting.bypass) return;
    const program = sighting.program && toPrintable(sighting.program, MAX_PROGRAM_LENGTH);
    const bypass = findBypass({ ...sighting, host }) ?? this.#findUpstreamBypass(key, sighting);
    if (bypass !== undefined) {
      this.#others.delete(key);
      // Do not overwrite a request with a later connection, which carries less information.
      if (!this.#bypasses.has(key) || sighting.posted)
        this.#add(this.#bypasses, key, { host, port, program, ...bypass });
    } else if (!isLoopback(host) && !sighting.isCaptured && !this.#bypasses.has(key))
      this.#add(this.#others, key, { host, port, program, hint: toUpstreamFlag(host, originOf(host, port)) });
  }

  /** Whether the hooks in process `pid` have already reported this IP address by its host name. */
  isReported(pid: number, address: string): boolean {
    const key = `${pid} ${address}`;
    if (!this.#reported.has(key)) this.#read();
    return this.#reported.has(key);
  }

  lists(): HostLists {
    const sorted = (hosts: ReadonlyMap<string, ContactedHost>): ContactedHost[] =>
      [...hosts].toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, host]) => host);
    return {
      bypasses: sorted(this.#bypasses),
      otherHosts: sorted(this.#others),
      hostsTruncated: this.#isTruncated,
    };
  }

  #findUpstreamBypass(address: string, { isCaptured }: HostSighting): ReturnType<typeof findBypass> {
    const upstream = isCaptured ? undefined : this.#named.get(address);
    return upstream === undefined
      ? undefined
      : { upstream, hint: `this upstream was called directly: call it at $FLYBALL_URL/upstream/${upstream}` };
  }

  #add(hosts: Map<string, ContactedHost>, key: string, host: ContactedHost): void {
    if (hosts.size < MAX_HOSTS || hosts.has(key)) hosts.set(key, host);
    else this.#isTruncated = true;
  }

  #read(): void {
    if (this.#hooks === undefined) return;
    const { folder, sidecarPort } = this.#hooks;
    for (const report of consumeHookReports(folder)) {
      if (report.kind === 'address')
        this.#reported.set(`${report.pid} ${toPlainAddress(report.address)}`, true);
      else if (report.kind === 'connect') this.seen(report);
      else if (report.kind === 'resolved') this.seen({ ...report, bypass: OWN_RESOLVER });
      else if (!isSidecar(report.url, sidecarPort))
        this.seen({ host: hostOf(report.url), port: portOf(report.url), posted: report.url });
    }
  }
}

function isValidAddress(host: string, port: number): boolean {
  return (HOST_NAME.test(host) || isIP(host) !== 0) && port > 0 && port < 65_536;
}

/** Whether the URL points at this sidecar, or is another sidecar's base URL (which includes an agent name). */
function isSidecar(url: URL, port: number): boolean {
  return isLoopback(hostOf(url)) && (portOf(url) === port || url.pathname.includes('/@'));
}

/** Describes the bypass, or returns undefined for an ordinary host. */
function findBypass({
  host,
  port,
  bypass,
  posted,
  isCaptured,
}: HostSighting): Pick<ContactedHost, 'upstream' | 'hint'> | undefined {
  if (bypass !== undefined) return { upstream: bypass.upstream, hint: bypass.warning };
  const api = posted && toModelUpstream(posted);
  const provider = closestApi(findHost(host)?.apis ?? [], posted?.pathname ?? '');
  const upstream = provider?.name;
  if (posted !== undefined && api !== undefined) {
    const url = (isCaptured ? undefined : toProviderUpstream(provider, posted)) ?? api;
    return { upstream, hint: `model calls were not counted: govern them with ${toUpstreamFlag(host, url)}` };
  }
  if (isCaptured || provider === undefined || !suggestsModelCalls(provider, host)) return undefined;
  return { upstream, hint: toConnectionHint(provider, host, originOf(host, port)) };
}

function toConnectionHint({ name, path, catalog }: HostApi, host: string, origin: string): string {
  return catalog?.protocol === 'other'
    ? `Flyball cannot read this provider's API: limit its requests with ${toUpstreamFlag(host, origin)}`
    : `this address is not captured: govern it with ${toUpstreamFlag(host, `${name}+${origin}${path}`)}`;
}

/**
 * Returns `API+URL` with the provider's own base URL, which covers all its endpoints and has no part to redact. Returns
 * undefined if that would not govern the call.
 */
function toProviderUpstream(api: HostApi | undefined, { origin, pathname }: URL): string | undefined {
  if (api === undefined || api.catalog?.protocol === 'other') return undefined;
  return pathname.startsWith(`${api.path}/`) ? `${api.name}+${origin}${api.path}` : undefined;
}

/** Whether a connection to this host of a provider probably carried model calls that were not counted. */
function suggestsModelCalls({ catalog }: HostApi, host: string): boolean {
  return !catalog?.isShared && (!catalog?.isMixed || isUnlistedHost(catalog, host));
}

/** Guesses the origin from the port. For a non-standard port the scheme is unknown, so the user must fill it in. */
function originOf(host: string, port: number): string {
  const scheme = SCHEMES[port] ?? 'SCHEME';
  return `${scheme}://${formatEndpoint({ address: host, port }).replace(/:(?:443|80)$/, '')}`;
}

/**
 * Builds an `--upstream` flag for this host. The upstream is named after the host, so that flags for several hosts can
 * be combined. The API is appended to the name unless it is OpenAI's. The name never equals a provider's name, because
 * that would redirect all calls to the provider.
 */
function toUpstreamFlag(host: string, url: string): string {
  const labels =
    isIP(host) === 0 ? host.replace(/^(?:api|www)\.(?=.+\.)|\.[^.]+$/g, '').replaceAll('.', '-') : '';
  const api = /^(?:anthropic|gemini)(?=\+)/.exec(url)?.[0];
  const name = [/^[a-z\d][\w-]{0,40}$/.test(labels) ? labels : 'server', api].filter(Boolean).join('-');
  return `--upstream ${PROVIDERS.some((provider) => provider.name === name) ? `${name}-host` : name}=${url}`;
}
