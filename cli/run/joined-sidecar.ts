// Governs a command with the sidecar of a `flyball serve`, on this machine or at a gateway. If the run has
// limits or keys of its own, its own sidecar runs in front of the joined one.

import { randomBytes } from 'node:crypto';
import { chainPlanRows } from '../../core/subscriptions/plan-rows.ts';
import { agentUrl, type NamedUpstreams } from '../../lib/agent-env/base-urls.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import type { UpstreamUrl } from '../../lib/runtime/name-parsers.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import type { JoinedAddress } from '../../sidecar/front-ends/join/joined-routes.ts';
import type { AboutView } from '../../sidecar/observe/views/own-views.ts';
import { logOf } from '../local-sidecar/in-process-sidecar.ts';
import { publishProject } from '../machine/run-projects.ts';
import type { CommandSidecar, CommandSidecarOptions } from './command-sidecar.ts';
import { isHere, join } from './join.ts';
import { mergeUsage } from './joined-usage.ts';
import { watchJoinedApprovals } from './output/joined-approvals.ts';
import { watchJoinedPlans } from './output/joined-plans.ts';
import { findProject } from './project.ts';

type ConnectedSidecar = Extract<CommandSidecar, { kind: 'found' }>;

type JoinRequest = {
  readonly options: CommandSidecarOptions;
  readonly agent: string;
  /** Starts a sidecar in this process. */
  startOwn(options: CommandSidecarOptions, agent: string): Promise<CommandSidecar>;
};

/** Joins the sidecar at `url` as this agent. An https URL refers to a gateway. */
export function joinSidecar(url: URL, request: JoinRequest): Promise<CommandSidecar> {
  return (url.protocol === 'https:' ? joinGateway : joinOverHttp)(url, request);
}

async function joinOverHttp(base: URL, request: JoinRequest, server?: URL): Promise<CommandSidecar> {
  const { options, agent } = request;
  const { settings, terminal, version } = options;
  const { forwardProxy, accounts } = settings;
  const asked = { env: terminal.env, version, needsProxy: forwardProxy, server, accounts };
  const result = await join(base, agent, asked);
  if (result.kind === 'rejected') return { kind: 'none', problems: result.problems };
  const { usage, currentUsage, providers, warnings, about } = result.joined;
  const { upstreams, upstreamDigests, catalog } = about;
  const hosts = new Set(providers.map(({ name }) => URL.parse(upstreams[name] ?? '')?.host));
  const route = `flyball: prompts, responses and API keys pass through ${server?.origin}, which forwards calls to ${[...hosts].join(', ')}\n`;
  const run = `run-${randomBytes(8).toString('hex')}`;
  const url = agentUrl(base.origin, agent, run);
  const proxy = forwardProxy ? `http://${agent}:${run}@${base.host}` : undefined;
  const address = {
    url: new URL(url),
    proxy: URL.parse(proxy ?? '') ?? undefined,
    upstreams,
    upstreamDigests,
    catalog,
    isGateway: server !== undefined,
    isLocal: isHere(server ?? base),
  };
  const direct: ConnectedSidecar = {
    kind: 'found',
    origin: base.origin,
    url,
    captured: undefined,
    proxy,
    grpcTarget: undefined,
    providers,
    warnings: server === undefined ? warnings : route + warnings,
    heading: `usage summary for ${agent}`,
    upstreams: toConfiguredUpstreams(about),
    policies: [],
    leave: () => usage(run),
  };
  const connected = await (needsOwnSidecar(options)
    ? withOwnSidecar(direct, address, about, request)
    : withCapture(direct, address, options));
  if (connected.kind === 'none') return connected;
  const removeProject = address.isGateway ? undefined : publishProject(run, findProject(terminal.env));
  // If the run's own ceiling is the lowest, its own sidecar gives the warnings.
  const isServerLowest = (about.planCeilingPercent ?? Infinity) < (settings.planCeiling ?? Infinity);
  const stopWatch = isServerLowest ? watchJoinedPlans(() => currentUsage(run), terminal) : undefined;
  const stopApprovals = watchJoinedApprovals(address, agent, terminal);
  return {
    ...connected,
    leave: () => connected.leave().finally(stopWatch).finally(stopApprovals).finally(removeProject),
  };
}

function toConfiguredUpstreams({ upstreams }: AboutView): ConnectedSidecar['upstreams'] {
  return Object.entries(upstreams).flatMap(([name, text]) => {
    const at = URL.parse(text);
    return at === null ? [] : { name, origin: at.origin, paths: { root: at.pathname.replace(/\/$/, '') } };
  });
}

/**
 * A second sidecar reads each call again, so it runs only if it has a job. Under `--capture all` the proxy URL has no
 * credentials, so a sidecar must add the agent's name to each request for the joined forward proxy.
 */
function needsOwnSidecar({
  flagPolicy,
  alwaysOnFolder,
  heldKeys,
  settings,
  capture,
}: CommandSidecarOptions): boolean {
  return (
    (flagPolicy ?? alwaysOnFolder ?? heldKeys) !== undefined ||
    (settings.forwardProxy && capture?.mode === 'all')
  );
}

async function withOwnSidecar(
  direct: ConnectedSidecar,
  address: JoinedAddress,
  about: AboutView,
  { options, agent, startOwn }: JoinRequest,
): Promise<CommandSidecar> {
  const upstreams = toNamedUpstreams(about);
  // Leave the default ports free, because the joined sidecar may need them after a restart.
  const settings = { ...options.settings, upstreams, port: 0, healthPort: 0 };
  const own = await startOwn({ ...options, settings, joined: address }, agent);
  if (own.kind === 'none') return own;
  return {
    ...own,
    url: own.origin + address.url.pathname,
    providers: direct.providers,
    warnings: direct.warnings,
    heading: direct.heading,
    leave: async () => {
      const [here, there] = [await own.leave(), await direct.leave()];
      return {
        usage: mergeUsage(there?.usage ?? [], here?.usage ?? []),
        plans: chainPlanRows(here?.plans ?? [], there?.plans ?? []),
      };
    },
  };
}

/** Returns the joined sidecar's upstreams in the form of `--upstream`. */
function toNamedUpstreams({ upstreams, upstreamDigests, providers, apis }: AboutView): NamedUpstreams {
  const named = new Map<string, UpstreamUrl>();
  for (const [name, text] of Object.entries(upstreams)) {
    const url = URL.parse(text);
    const api = providers.includes(name) ? { api: apis[name] } : {};
    if (url !== null) named.set(name, Object.assign(url, api, { hiddenUrlDigest: upstreamDigests?.[name] }));
  }
  return named;
}

async function withCapture(
  direct: ConnectedSidecar,
  address: JoinedAddress,
  { settings, terminal, capture, onStarted }: CommandSidecarOptions,
): Promise<CommandSidecar> {
  const context = {
    settings,
    log: logOf(terminal, settings.summary === 'json' ? 'json' : 'text'),
  };
  const captured =
    capture &&
    (await import('../../sidecar/front-ends/join/joined-capture.ts')
      .then(({ openJoinedCapture }) => openJoinedCapture(capture, address, context))
      .catch(toProblem));
  if (captured instanceof Error) return { kind: 'none', problems: [captured.message] };
  onStarted?.([]);
  return {
    ...direct,
    captured,
    leave: async () => {
      await captured?.close();
      return direct.leave();
    },
  };
}

async function joinGateway(server: URL, request: JoinRequest): Promise<CommandSidecar> {
  const { settings, terminal } = request.options;
  const { startRelay } = await import('../../sidecar/front-ends/gateway/relay/relay.ts');
  // Print no notes with a JSON summary, because a program parses standard error.
  const say = (sentence: string): unknown =>
    settings.summary === 'text' && terminal.err(`flyball: ${sentence}\n`);
  const relay = await startRelay(
    server,
    { ...settings, env: terminal.env },
    { clock: createClock(), say, accounts: settings.accounts },
  ).catch(toProblem);
  if (relay instanceof Error) return { kind: 'none', problems: [relay.message] };
  const connected = await joinOverHttp(relay.url, request, server);
  if (connected.kind === 'found')
    return { ...connected, leave: () => connected.leave().finally(relay.close) };
  relay.close();
  return connected;
}
