// The forward proxy (docs/guides/restrict-hosts.md). It handles requests on the HTTP port that are
// addressed to another host. Plain HTTP becomes an ordinary exchange with that host as its upstream. Everything else is
// tunnelled.

import type { Denial } from '../../../core/denial/denial.ts';
import { providerOf } from '../../../lib/agent-env/base-urls.ts';
import { isLoopback } from '../../../lib/runtime/loopback.ts';
import { toProxyUrl } from '../../../lib/runtime/outbound/egress.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { identityInvalid, malformed } from '../../call/denials.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import { routeOf } from '../../protocol/route.ts';
import { fieldValue, NO_FIELDS } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { parseTarget, type UpstreamTarget } from '../../upstream/target.ts';
import {
  hostOf,
  type ProxyCaller,
  type ProxyDestination,
  parseAbsoluteTarget,
  parseCaller,
  parseTunnelTarget,
  portOf,
} from '../hosts/destination.ts';
import type { Host, HostSources } from '../hosts/host.ts';
import { HostTable } from '../hosts/host-table.ts';
import type { ForwardPort, ProxiedModelCall, ProxyFrontEnd } from '../http/forward-front-end.ts';
import { upgradeNotForwarded } from '../http/http-denials.ts';
import { Tunnel } from './tunnel.ts';
import { beginsRequest, toEstablished } from './tunnel-head.ts';

const BAD_CALLER = identityInvalid(
  'The user name and password in the proxy URL must be an agent name and a run id: use http://AGENT:RUN@HOST:PORT.',
);
const BAD_TUNNEL = malformed(
  'A CONNECT request must specify HOST:PORT, must not have a body, and must not be sent inside a tunnel.',
);
const BAD_URL = malformed(
  'The request target must be an http or https URL without a user name or a fragment.',
);

/** How long a client may take to start its request in a tunnel that is expected to carry plain HTTP. */
const FIRST_BYTES_MS = 5_000;

/** The caller and the requested destination. */
type ProxyRequest = { readonly destination: ProxyDestination; readonly caller: ProxyCaller };

export class ForwardProxy implements ProxyFrontEnd {
  readonly #hosts: HostTable;
  /**
   * The connections that carry plain HTTP inside a CONNECT tunnel. `fetch` in Node 22 and 24 sends its requests this
   * way.
   */
  readonly #tunnelled = new WeakMap<Messages['connection'], ProxyRequest>();

  /** If `joined` is set, all tunnels go through that sidecar's forward proxy. */
  constructor(sources: HostSources, joined?: URL) {
    const viaJoined = joined && { httpProxy: joined.href, httpsProxy: joined.href, noProxy: '' };
    const options = { ...sources.options, proxy: viaJoined ?? sources.options.proxy };
    this.#hosts = new HostTable({ ...sources, options }, process.env);
  }

  /**
   * Checks that the next hop is not this sidecar's own port, which would make every request loop forever.
   * @throws Problem (INVALID) if it is.
   */
  checkNextHop(ownPort: number): void {
    const { httpProxy = '', httpsProxy = '' } = this.#hosts.sources.options.proxy ?? {};
    const hops = [httpProxy, httpsProxy].filter(Boolean).map((text) => new URL(toProxyUrl(text)));
    if (hops.some((hop) => isLoopback(hostOf(hop)) && portOf(hop) === ownPort))
      throw new Problem(
        'INVALID',
        'HTTP_PROXY or HTTPS_PROXY points to this sidecar: set these variables only for its agents',
      );
  }

  serve(messages: Messages, port: ForwardPort): boolean {
    const { method, target, fields } = messages.request;
    const outer = this.#tunnelled.get(messages.connection);
    if (outer === undefined && method !== 'CONNECT' && target.startsWith('/')) return false;
    const caller = outer?.caller ?? parseCaller(fieldValue(fields, 'proxy-authorization'));
    const problem = caller?.agent && port.roster.problemOf(caller.agent);
    if (caller === undefined || problem) {
      port.deny(messages, problem ? identityInvalid(problem) : BAD_CALLER);
      return true;
    }
    if (caller.agent !== undefined) port.roster.register(caller.agent);
    if (method === 'CONNECT') this.#connect(messages, port, caller);
    else this.#request(messages, port, caller, (outer?.destination.url.origin ?? '') + target);
    return true;
  }

  admitAtHost(model: ProxiedModelCall, port: ForwardPort, forward: (messages: Messages) => void): void {
    const { messages, target, upstream } = model;
    const host = this.#hosts.at(new URL(upstream.origin));
    port.start(new Tunnel(port.context, { kind: 'request', messages, host, caller: target, model, forward }));
  }

  close(): Promise<void> {
    return this.#hosts.close();
  }

  #connect(messages: Messages, port: ForwardPort, caller: ProxyCaller): void {
    const { request, response, connection, handOver } = messages;
    const destination = parseTunnelTarget(request.target);
    if (destination === undefined || handOver === undefined || this.#tunnelled.has(connection)) {
      response.keepsAlive = false;
      port.deny(messages, BAD_TUNNEL, caller.agent);
      return;
    }
    const host = this.#hosts.at(destination.url);
    const isHttp = (first: Buffer): boolean => {
      const isRequest = beginsRequest(first);
      host.isPlain = isRequest && destination.port !== 443;
      if (isRequest) this.#tunnelled.set(connection, { destination, caller });
      return isRequest;
    };
    if (!host.isPlain) {
      const opaque = {
        messages,
        handOver,
        host,
        caller,
        isHttp,
        hostNamed: this.#hostNamed(destination.port),
      };
      port.start(new Tunnel(port.context, { kind: 'connection', ...opaque }));
      return;
    }
    // Defer the decision, because clients display the error for a denied request but not for a denied CONNECT.
    const timer = port.context.clock.after(FIRST_BYTES_MS, () => giveUp());
    const giveUp = (): boolean => {
      host.isPlain = false;
      response.destroy();
      return false;
    };
    response.on('close', () => timer.cancel());
    handOver((first) => isHttp(first) || giveUp()).write(toEstablished(NO_FIELDS), 'latin1');
  }

  #hostNamed(port: number): (name: string) => Host | undefined {
    return (name) => {
      const destination = parseTunnelTarget(`${name}:${port}`);
      return destination && this.#hosts.at(destination.url);
    };
  }

  #request(messages: Messages, port: ForwardPort, caller: ProxyCaller, url: string): void {
    const { request, handOver } = messages;
    const parsed = parseAbsoluteTarget(url);
    if (parsed === undefined) {
      port.deny(messages, BAD_URL, caller.agent);
      return;
    }
    const { destination, pathAndQuery } = parsed;
    const upgrade = request.upgrade?.toLowerCase() ?? 'h2c';
    const isSocket =
      upgrade === 'websocket' && request.method === 'GET' && destination.url.protocol === 'http:';
    if (upgrade === 'h2c') this.#exchange(messages, port, { destination, caller }, pathAndQuery);
    else if (isSocket && handOver !== undefined) {
      const host = this.#hosts.at(destination.url);
      const ambiguity = ambiguityOf(host, port, pathAndQuery.split('?', 1)[0] ?? '');
      const socket = {
        messages,
        handOver,
        host,
        caller,
        pathAndQuery,
        isHttp: () => false,
        hostNamed: this.#hostNamed(destination.port),
      };
      if (ambiguity === undefined) port.start(new Tunnel(port.context, { kind: 'connection', ...socket }));
      else port.deny(messages, ambiguity, caller.agent);
    } else port.deny(messages, upgradeNotForwarded(request.upgrade), caller.agent);
  }

  #exchange(
    messages: Messages,
    port: ForwardPort,
    { destination, caller }: ProxyRequest,
    pathAndQuery: string,
  ): void {
    const [whole = ''] = pathAndQuery.split('?', 1);
    const host = this.#hosts.at(destination.url);
    const route = host.route({ method: messages.request.method, path: whole }, 'proxy');
    if (route.kind === 'denied') {
      port.deny(messages, route.denial, caller.agent);
      return;
    }
    const { upstream } = route;
    const path = route.kind === 'tunnel' ? whole : route.rest;
    const ambiguity = ambiguityOf(host, port, path, route.kind === 'model');
    if (ambiguity !== undefined) {
      port.deny(messages, ambiguity, caller.agent);
      return;
    }
    const { agent, run } = caller;
    const target: UpstreamTarget = {
      kind: 'upstream',
      agent,
      run,
      path,
      below: 'origin',
      pathAndQuery,
      isAbsolute: true,
      upstream:
        (route.kind === 'model' && providerOf(this.#hosts.sources.providers, upstream.name)?.name) ||
        upstream.name,
      address: upstream.name,
    };
    port.serve(messages, target, upstream);
  }
}

/**
 * Public URLs often have unusual paths, so an ambiguous path is denied only if the choice of tool or upstream depends
 * on it.
 */
function ambiguityOf(
  host: Host,
  { context }: ForwardPort,
  path: string,
  isModel = false,
): Denial | undefined {
  if (!host.isNamed && !isModel && !context.governor.active.hasEnforcedToolRules) return undefined;
  const target = parseTarget([], 'GET', `/upstream/host${path}`);
  const checked = target.kind === 'invalid' ? target : routeOf(OTHER_SERVICE, 'GET', path);
  return checked.kind === 'invalid' ? malformed(checked.problem) : undefined;
}
