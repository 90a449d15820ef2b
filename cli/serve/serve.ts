// `flyball serve --policies PATH`: a standalone sidecar for any number of agents.

import { UNKNOWN } from '../../core/call/call.ts';
import { agentUrl, baseUrls, standardProviders } from '../../lib/agent-env/base-urls.ts';
import { isInWarmPool } from '../../lib/agent-env/warm-pool.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { watchPodUid } from '../../sidecar/control/state/copied-state.ts';
import { GATEWAY_SETTINGS, gatewayProblem } from '../../sidecar/front-ends/gateway/settings.ts';
import { PoolClaim } from '../../sidecar/identity/pool-claim.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { agentLabels } from '../../sidecar/settings/agent-labels.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import type { Sidecar } from '../../sidecar/start/sidecar.ts';
import { toStatePlace } from '../../sidecar/state/open-state.ts';
import { ALWAYS_ON, findAlwaysOnPolicies } from '../always-on/config.ts';
import { ACCOUNTS } from '../command/accounts.ts';
import { type Command, EXIT, type Invocation, type Terminal } from '../command/command.ts';
import { restartAs } from '../command/node-flags.ts';
import { errStyle } from '../command/output-style.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { CONFIRMATION } from '../confirm/shown-code.ts';
import { describePlainUpstreams, grpcEnvironment } from '../local-sidecar/environment.ts';
import { podName, type StandaloneStart, startStandalone } from '../local-sidecar/in-process-sidecar.ts';
import { PAGE_PORT, pageProblem, servePage } from '../local-sidecar/local-page.ts';
import { renderSummary, SUMMARY, usageOf } from '../local-sidecar/output/summary.ts';
import { settingsProblem } from '../local-sidecar/settings-problem.ts';
import { SERVE_NAME, SHARED_STATE, sharedStateProblem } from '../local-sidecar/shared-state.ts';
import { createProjectLookup } from '../machine/run-projects.ts';
import { applySystemSettings } from '../macos/system-settings.ts';

const TABLE = {
  ...SIDECAR_SETTINGS,
  sharedState: SHARED_STATE,
  alwaysOn: ALWAYS_ON,
  ...GATEWAY_SETTINGS,
  pagePort: PAGE_PORT,
  confirmation: CONFIRMATION,
  accounts: ACCOUNTS,
  summary: SUMMARY,
} as const;

/** The flags of `flyball run` that concern the one agent that it starts. */
const AGENT_FLAGS: ReadonlySet<string> = new Set([
  '--budget',
  '--plan-ceiling',
  '--calls-per-minute',
  '--deny-tools',
  '--capture',
  '--base-urls',
  '--hold-keys',
  '--require-governed',
]);

/** Runs a standalone sidecar that governs every agent that calls it. */
export const serve: Command<typeof TABLE> = {
  name: 'serve',
  summary: 'run a standalone sidecar shared by many agents',
  group: 'share',
  usage: ['serve --policies PATH [settings]', 'serve --control URL[,URL] [settings]'],
  description:
    'Starts a sidecar in the foreground for any number of agents on this machine. Each agent puts its name in the path of\n' +
    'its base URL, /@NAME/openai/v1, and limits that are not per agent are shared by all. `flyball run --join URL` points a\n' +
    'command at it. SIGTERM or SIGINT shuts it down gracefully: open calls may finish, and a usage summary is printed.\n' +
    'Labels and the namespace apply to the entire process. Without --agents, up to 256 agent names\n' +
    'are served. Calls without a name in their path are attributed to --agent.\n' +
    'With --control, policies come from a control plane (flyball control), and limits are shared by all sidecars that\n' +
    'connect to it.\n' +
    'With --listen, it is a gateway, which serves calls only at that address, to authenticated users: docs/guides/gateway-linux.md.',
  examples: [
    [
      'flyball serve --policies policies/',
      'then: flyball run --join http://127.0.0.1:15580 -- python agent.py',
    ],
    ['flyball serve --policies p.yaml --agents coder,reviewer', 'other names are rejected'],
  ],
  table: TABLE,
  commonFlags: ['--policies', '--state', '--port', '--page-port', '--upstream', '--listen', '--control'],
  explainFlag: (flag) =>
    AGENT_FLAGS.has(flag)
      ? `${flag} cannot be used here, because serve does not start the agent: pass it to flyball run --join URL`
      : undefined,
  positionals: {
    max: 0,
    hint: (word) => `To govern one command: flyball run -- ${word}`,
  },
  run: async (invocation) => {
    const { settings, given, version, terminal } = invocation;
    const problem =
      settingsProblem(given) ??
      (settings.sharedState ? sharedStateProblem(given) : undefined) ??
      gatewayProblem(given, settings) ??
      pageProblem(settings.pagePort === 'off' ? undefined : given.get('pagePort'), given);
    if (problem !== undefined) {
      terminal.err(`flyball serve: ${problem}\n`, 'error');
      return EXIT.usage;
    }
    if (settings.listen) restartAs('gateway', invocation);
    await applySystemSettings(terminal, process.platform);
    const started = await start({ settings, version, terminal }).catch(
      (error: unknown): Start => ({ kind: 'failed', problems: [toProblem(error).message] }),
    );
    if (started.kind === 'failed') {
      for (const problem of started.problems) terminal.err(`flyball serve: ${problem}\n`, 'error');
      return EXIT.failed;
    }
    return serveUntilStopped(started, settings, terminal);
  },
};

/** A started sidecar. `lines` are the startup messages about the gateway's port. */
type Started = { readonly kind: 'started'; readonly sidecar: Sidecar; readonly lines?: string };
type Start = Started | Extract<StandaloneStart, { kind: 'failed' }>;

/**
 * Starts the sidecar and, with --listen, its gateway. Throws a Problem if the gateway fails to
 * start.
 */
async function start({
  settings,
  version,
  terminal,
}: Pick<Invocation<typeof TABLE>, 'settings' | 'version' | 'terminal'>): Promise<Start> {
  const { listen, agent = UNKNOWN } = settings;
  const agents = settings.agents && new Set([agent, ...settings.agents]);
  const gateway =
    listen &&
    (await (
      await import('../../sidecar/start/prepare-gateway.ts')
    ).prepareGateway(listen, settings, agents, {
      clock: createClock(),
      report: (sentence) => terminal.err(`flyball: ${sentence}\n`),
    }));
  const started = await startStandalone({
    name: SERVE_NAME,
    projectOf: (listen ?? settings.podState) === undefined ? createProjectLookup() : undefined,
    settings,
    workload: {
      tenant: settings.namespace,
      agent,
      agentAlias: settings.agentAlias,
      agents,
      listsAllAgents: listsAllAgents(settings, terminal),
      user: settings.user,
      pod: podName(settings),
      ...(settings.control && isInWarmPool(agentLabels(settings).labels) && { claim: new PoolClaim() }),
    },
    ports: [{ port: settings.port, healthPort: settings.healthPort }],
    // If a server's output is piped or redirected, it usually goes to a log collector.
    logForm:
      settings.summary !== 'json' && settings.podState === undefined && terminal.isErrOnScreen()
        ? 'text'
        : 'json',
    version,
    terminal,
    alwaysOnFolder:
      settings.sharedState && settings.alwaysOn ? findAlwaysOnPolicies(terminal.env) : undefined,
    measuresCacheLoss: settings.sharedState,
    gateway: gateway?.parts,
  });
  return started.kind === 'failed' || gateway === undefined
    ? started
    : { ...started, ...(await gateway.open(started.sidecar)) };
}

/** Runs list their agents, so a limit per agent needs the same keys here to be shared with them. */
function listsAllAgents(settings: SettingsOf<typeof TABLE>, { env }: Terminal): boolean {
  const hasVerifiedUsers = (settings.listen ?? settings.userKeys) !== undefined;
  return (
    settings.sharedState ||
    (toStatePlace(settings, userStateFolder(env)).kind === 'folder' && !hasVerifiedUsers)
  );
}

/** Serves until a stop signal arrives, and resolves to the exit code. */
async function serveUntilStopped(
  { sidecar, lines }: Started,
  settings: SettingsOf<typeof TABLE>,
  terminal: Terminal,
): Promise<number> {
  const { pagePort, control, summary, podState, forwardProxy, upstreams } = settings;
  const page = pagePort === 'off' || control !== undefined ? undefined : await servePage(sidecar, pagePort);
  if (page instanceof Problem) {
    await sidecar.close();
    terminal.err(`flyball serve: ${page.message}; choose another --page-port (0 = any, off = no page)\n`);
    return EXIT.failed;
  }
  const stopped = untilStopped();
  // In a pod, injection has already set the agents' base URLs, and the control plane keeps the usage.
  const isInPod = podState !== undefined;
  const stopWatching = watchPodUid(settings.controlToken, createClock(), () => exitAsCopy(terminal));
  terminal.err(
    isInPod
      ? `listening on http://127.0.0.1:${sidecar.port}`
      : describePorts(sidecar, page) +
          (lines ?? describeJoining(sidecar, forwardProxy)) +
          describePlainUpstreams(upstreams),
  );
  await stopped;
  stopWatching();
  await sidecar.close();
  const ending = { heading: 'usage summary', exitCode: EXIT.ok };
  terminal.err(isInPod ? 'stopped' : renderSummary(summary, usageOf(sidecar), ending, errStyle(terminal)));
  return EXIT.ok;
}

/** Skips the graceful shutdown, whose last report would return the shares of the original sidecar. */
function exitAsCopy(terminal: Terminal): never {
  terminal.err(
    "this sidecar was restored from a snapshot of another pod: exiting, so that it restarts without that pod's shares\n",
  );
  process.exit(EXIT.failed);
}

function describePorts({ port, healthPort }: Sidecar, page: string | undefined): string {
  const ofPage = page === undefined ? '' : `The web UI is at ${page}\n`;
  return `flyball serve: listening on http://127.0.0.1:${port}, metrics on http://127.0.0.1:${healthPort}/metrics\n${ofPage}`;
}

/** Not for a gateway, which denies the calls at this port. */
function describeJoining({ port, grpcTarget }: Sidecar, isProxy: boolean): string {
  const origin = `http://127.0.0.1:${port}`;
  const urls = baseUrls(PROVIDERS, agentUrl(origin, 'NAME'));
  return [
    "To connect an agent, replace NAME with the agent's name:",
    `  flyball run --join ${origin} --agent NAME ${isProxy ? '--forward-proxy ' : ''}-- COMMAND`,
    ...standardProviders(PROVIDERS).map(({ baseUrlVariables: [name = ''] }) => `  ${name}=${urls[name]}`),
    `  other providers: ${origin}/@NAME/PROVIDER (docs/guides/agents-and-providers.md#providers)`,
    `  FLYBALL_URL=${urls.FLYBALL_URL}`,
    ...Object.entries(grpcEnvironment(grpcTarget)).map(([name, value]) => `  ${name}=${value}`),
    ...(isProxy
      ? [`  HTTP_PROXY and HTTPS_PROXY=http://NAME:RUN@127.0.0.1:${port}, with 127.0.0.1 in NO_PROXY`]
      : []),
    '',
  ].join('\n');
}
