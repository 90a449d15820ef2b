// Finds the way through the sidecar to each URL of an agent card. A URL is changed only if it leads to the same server
// afterwards, so no message goes to another host than the card says.

import type { Log } from '../../runtime/log.ts';
import { isLoopback } from '../../runtime/loopback.ts';
import { RUN_PREFIX } from '../../wire/base-urls.ts';
import { fieldValue } from '../http1/fields.ts';
import type { RequestHead } from '../http1/head.ts';
import { OTHER_SERVICE } from '../protocol/providers.ts';
import type { MessageEdit } from '../response/message-stream.ts';
import type { UpstreamTarget } from '../upstream/target.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { routeCard } from './card.ts';

const UNROUTED =
  'no URL of an agent card is below an upstream, so its clients call the agent directly, where no limit applies: give the URL of the card to --upstream';

export class AgentCards {
  readonly #upstreams: ReadonlyMap<string, Upstream>;
  readonly #log: Pick<Log, 'warn'>;
  readonly #warned = new Set<Upstream>();

  constructor(upstreams: ReadonlyMap<string, Upstream>, log: Pick<Log, 'warn'>) {
    this.#upstreams = upstreams;
    this.#log = log;
  }

  /** The edit for the card that this request reads. Undefined if the client asks for the original. */
  toEdit(
    { fields }: RequestHead,
    upstream: Upstream,
    { run, agent, isAbsolute }: UpstreamTarget,
  ): MessageEdit | undefined {
    const host = fieldValue(fields, 'host');
    if (host === undefined || fieldValue(fields, 'flyball-card') === 'original') return undefined;
    const caller = `${run === undefined ? '' : RUN_PREFIX + run}${agent === undefined ? '' : `/@${agent}`}`;
    return (bytes) => {
      const card = routeCard(bytes, (url, tenant) => {
        const path = this.#route(URL.parse(url), tenant, upstream);
        return path && `http://${host}${caller}${path}`;
      });
      // A client of the forward proxy reaches every URL through the sidecar. The card has only confirmed its endpoints.
      if (isAbsolute) return bytes;
      if (card.kind === 'unrouted') this.#warn(upstream);
      return card.kind === 'routed' ? card.bytes : bytes;
    };
  }

  /** The path at the sidecar. The upstream that served the card is tried first. */
  #route(url: URL | null, tenant: string | undefined, served: Upstream): string | undefined {
    if (url === null) return undefined;
    const upstream = [served, ...this.#upstreams.values()].find((each) => isBelow(url, each));
    if (upstream === undefined) return undefined;
    const below = url.pathname.slice(upstream.paths.base.length);
    // The card of one server is no evidence about another.
    if (upstream.origin === served.origin) {
      upstream.a2aEndpoints.confirm(below + url.search);
      if (tenant !== undefined)
        upstream.a2aEndpoints.confirm(`${below.replace(/\/$/, '')}/${encodeURIComponent(tenant)}`);
    }
    return `/upstream/${upstream.name}${below}${url.search}`;
  }

  #warn(upstream: Upstream): void {
    if (!this.#warned.has(upstream)) this.#log.warn(UNROUTED, { upstream: upstream.name });
    this.#warned.add(upstream);
  }
}

function isBelow(url: URL, { service, origin, paths }: Upstream): boolean {
  if (service !== OTHER_SERVICE || !`${url.pathname}/`.startsWith(`${paths.base}/`)) return false;
  if (url.origin === origin) return true;
  const server = new URL(origin);
  return url.protocol === server.protocol && url.port === server.port && isHere(url) && isHere(server);
}

/** Servers write the address that they listen at into their cards. */
function isHere({ hostname }: URL): boolean {
  return hostname === '0.0.0.0' || isLoopback(hostname.replace(/^\[(.*)\]$/, '$1'));
}
