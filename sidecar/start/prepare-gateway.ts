// `flyball serve --listen`: makes the sidecar a gateway for other machines.

import { hostname } from 'node:os';
import { UNKNOWN } from '../../core/call/call.ts';
import { getView } from '../../lib/admin/view-client.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { type HostPort, writeHostPort } from '../../lib/runtime/setting-parsers.ts';
import { type Watched, type WatchOptions, watchFiles } from '../../lib/runtime/watched-files.ts';
import { createBoundary } from '../front-ends/gateway/boundary/create-boundary.ts';
import { openCallerAccess } from '../front-ends/gateway/callers/caller-access.ts';
import { CallerTotals } from '../front-ends/gateway/callers/caller-totals.ts';
import { createCallerViews } from '../front-ends/gateway/callers/caller-views.ts';
import { warnAboutPublicIssuer } from '../front-ends/gateway/callers/public-issuers.ts';
import { Gateway, type GatewayParts } from '../front-ends/gateway/gateway.ts';
import { GatewayBounds } from '../front-ends/gateway/gateway-bounds.ts';
import { ANY_HOST } from '../front-ends/gateway/peers/peer-port.ts';
import { Peers } from '../front-ends/gateway/peers/peers.ts';
import { RecordCopier } from '../front-ends/gateway/peers/record-copier.ts';
import { Router } from '../front-ends/gateway/peers/router.ts';
import { type Pems, toPems, warnAboutCaCertificate } from '../front-ends/gateway/pem-files.ts';
import type { GatewaySettings } from '../front-ends/gateway/settings.ts';
import { AgentRoster } from '../identity/agent-roster.ts';
import type { Workload } from '../identity/identity.ts';
import type { UserTokens } from '../identity/user-tokens.ts';
import type { AboutView } from '../observe/views/own-views.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { GatewayKeys } from '../state/gateway-keys.ts';
import { drainReplica, type GatewayReplica, startServing } from './gateway-replica.ts';
import type { Sidecar } from './sidecar.ts';
import type { SidecarParts } from './sidecar-parts.ts';

type Settings = SidecarSettings & GatewaySettings;

export type PreparedGateway = {
  /** Pass this to the sidecar when starting it. */
  readonly parts: NonNullable<SidecarParts['gateway']>;
  /**
   * Starts serving remote clients, until the returned sidecar is closed. `lines` are messages about where prompts are
   * sent.
   *
   * @throws Problem if the address is not available. The sidecar is closed first.
   */
  open(sidecar: Sidecar): Promise<{ readonly sidecar: Sidecar; readonly lines: string }>;
};

/**
 * Reads the credentials, and installs a SIGHUP handler that reopens the decision log. `report` receives warnings, and
 * news of changed credentials.
 *
 * @throws Problem (INVALID) if the credentials are unusable.
 */
export async function prepareGateway(
  address: HostPort,
  settings: Settings,
  agents: Workload['agents'],
  { clock, report }: { readonly clock: Clock; readonly report: (sentence: string) => void },
): Promise<PreparedGateway> {
  let running: GatewayReplica | undefined;
  // Never remove this handler: a log rotation during graceful shutdown must not kill the process.
  process.on('SIGHUP', () => running?.sidecar.reopenLog());
  const stopped = new AbortController();
  const say = (sentence: string): void => {
    running?.gateway.endRevoked();
    report(sentence);
  };
  const watching = { clock, signal: stopped.signal, say };
  const sidecarTokens: { current: UserTokens | undefined } = { current: undefined };
  const keys = new GatewayKeys(settings.namespace, clock);
  const access = await openCallerAccess(settings, watching, sidecarTokens, keys);
  const warning = warnAboutPublicIssuer(settings);
  if (warning !== undefined) say(`warning: ${warning}`);
  const pems = await watchPems(settings, watching, (renewed) => running?.gateway.renew(renewed));
  const totals = new CallerTotals();
  const roster = new AgentRoster(agents);
  const peers = new Peers(clock, say);
  const open: PreparedGateway['open'] = async (sidecar) => {
    sidecarTokens.current = sidecar.userTokens;
    const views = createCallerViews(sidecar, totals, settings.agent ?? UNKNOWN);
    const router = new Router(peers, clock, (id) => sidecar.decision(id) !== undefined);
    const { objectOwners, metrics } = sidecar;
    const { prepare, ...crossing } = createBoundary(settings, objectOwners, { ...watching, metrics });
    const own = {
      ...crossing,
      access: crossing.uploads.extend(access),
      clock,
      peers,
    };
    const gateway = new Gateway(
      { ...own, ...toRequestParts(sidecar, settings), roster, views, router, say },
      pems.current,
    );
    access.followRevocations(sidecar.active, () => gateway.endRevoked());
    running = { gateway, sidecar, peers, keys, clock };
    const { port, close } = await startServing(running, address, settings, stopped);
    void prepare();
    const lines = await describe({ ...address, port }, settings, sidecar);
    return { sidecar: Object.assign(sidecar, { close }), lines };
  };
  const drain = async () => running && drainReplica(running, settings);
  return {
    parts: {
      totals,
      roster,
      keys,
      readiness: () => peers.readiness,
      shareRecords: (name, store, merge) => {
        if (settings.control !== undefined)
          new RecordCopier(name, store, { ...watching, peers }).start(merge);
      },
      drain,
    },
    open,
  };
}

/** The parts of a gateway that serve, bound and count its requests. */
function toRequestParts(
  sidecar: Sidecar,
  settings: Settings,
): Pick<GatewayParts, 'requestPath' | 'requestTimeoutMs' | 'idleTimeoutMs' | 'bounds' | 'countRejection'> {
  return {
    requestPath: sidecar.requestPath,
    requestTimeoutMs: settings.requestTimeout,
    idleTimeoutMs: settings.idleTimeout,
    bounds: new GatewayBounds(sidecar.recordCapacityDenial),
    countRejection: (reason) => sidecar.metrics.gatewayAuthFailures.at({ reason }).add(1),
  };
}

/** Reads the gateway's certificates, and passes each version of them to `onRead`. */
function watchPems(
  settings: Settings,
  watching: WatchOptions,
  onRead: (pems: Pems) => void,
): Promise<Watched<Pems>> {
  const files = [settings.tlsCert, settings.tlsKey, settings.clientCa];
  const read = (texts: readonly (string | undefined)[]): Pems => {
    const pems = toPems(files, texts);
    const warning = warnAboutCaCertificate(pems, settings.tlsCert);
    if (warning !== undefined) watching.say(`warning: ${warning}`);
    onRead(pems);
    return pems;
  };
  return watchFiles(files, read, watching);
}

async function describe({ host, port }: HostPort, settings: Settings, sidecar: Sidecar): Promise<string> {
  const url = `${settings.plainHttp ? 'http' : 'https'}://${writeHostPort({ host: ANY_HOST.includes(host) ? hostname() : host, port })}`;
  const about = await getView(new URL(`http://127.0.0.1:${sidecar.port}`), '/v1/about');
  // The cast is safe: the response comes from this process's own sidecar.
  const upstreams = about.kind === 'answered' ? (about.body as AboutView).upstreams : {};
  const hasTokens = (settings.tokenKeys ?? settings.userKeys ?? settings.serviceAccounts) !== undefined;
  const credential = hasTokens ? '--token FILE' : '--cert FILE --key FILE';
  return [
    "The callers' prompts, responses and API keys pass through this machine, which forwards calls to:",
    ...Object.entries(upstreams).map(([name, upstream]) => `  ${name}: ${upstream}`),
    `Callers can connect at ${url} (docs/guides/gateway-agents.md#join):`,
    ...(hasTokens ? [`  OPENAI_BASE_URL=${url}/openai/v1 OPENAI_API_KEY=TOKEN COMMAND`] : []),
    ...(settings.plainHttp ? [] : [`  flyball run --join ${url} ${credential} -- COMMAND`]),
    '',
  ].join('\n');
}
