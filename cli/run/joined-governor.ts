// Governs a command with the sidecar of a `flyball serve`, on this machine or at a team server.

import { randomBytes } from 'node:crypto';
import { agentUrl } from '../../lib/agent-env/base-urls.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { logOf } from '../serve/in-process-sidecar.ts';
import type { CommandGovernor, GovernorOptions } from './governor-types.ts';
import { join } from './join.ts';

/** Joins the sidecar at `url` as this agent. An https URL refers to a team server. */
export function joinGovernor(url: URL, options: GovernorOptions, agent: string): Promise<CommandGovernor> {
  return (url.protocol === 'https:' ? joinTeam : joinSidecar)(url, options, agent);
}

async function joinSidecar(
  base: URL,
  { settings, terminal, version, capture }: GovernorOptions,
  agent: string,
  server?: URL,
): Promise<CommandGovernor> {
  const { forwardProxy } = settings;
  const result = await join(base, agent, { env: terminal.env, version, needsProxy: forwardProxy, server });
  if (result.kind === 'rejected') return { kind: 'none', problems: result.problems };
  const { usage, providers, warnings, upstreams, catalog } = result.joined;
  const hosts = new Set(providers.map(({ name }) => URL.parse(upstreams[name] ?? '')?.host));
  const route = `flyball: prompts, responses and API keys pass through ${server?.origin}, which forwards calls to ${[...hosts].join(', ')}\n`;
  const run = `run-${randomBytes(8).toString('hex')}`;
  const url = agentUrl(base.origin, agent, run);
  const joined = { url: new URL(url), upstreams, catalog, isLocal: server === undefined };
  const context = {
    settings,
    clock: createClock(),
    log: logOf(terminal, settings.summary === 'json' ? 'json' : 'text'),
  };
  const captured =
    capture &&
    (await import('../../sidecar/front-ends/capture/joined-capture.ts')
      .then(({ openJoinedCapture }) => openJoinedCapture(capture, joined, context))
      .catch(toProblem));
  if (captured instanceof Error) return { kind: 'none', problems: [captured.message] };
  return {
    kind: 'found',
    origin: base.origin,
    url,
    captured,
    proxy: forwardProxy ? `http://${agent}:${run}@${base.host}` : undefined,
    grpcTarget: undefined,
    providers,
    warnings: server === undefined ? warnings : route + warnings,
    heading: `usage summary for ${agent}`,
    policies: [],
    leave: async () => {
      await captured?.close();
      return usage();
    },
  };
}

async function joinTeam(
  server: URL,
  governorOptions: GovernorOptions,
  agent: string,
): Promise<CommandGovernor> {
  const { settings, terminal } = governorOptions;
  const { startRelay } = await import('../../sidecar/front-ends/team/relay.ts');
  // Print no notes with a JSON summary, because a program parses standard error.
  const say = (sentence: string): unknown =>
    settings.summary === 'text' && terminal.err(`flyball: ${sentence}\n`);
  const relay = await startRelay(server, settings, say).catch(toProblem);
  if (relay instanceof Error) return { kind: 'none', problems: [relay.message] };
  const governor = await joinSidecar(relay.url, governorOptions, agent, server);
  if (governor.kind === 'found') return { ...governor, leave: () => governor.leave().finally(relay.close) };
  relay.close();
  return governor;
}
