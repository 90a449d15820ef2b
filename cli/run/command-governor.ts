// Finds the sidecar for the command of `flyball run`: starts one, or joins that of a `flyball serve`.

import { randomBytes } from 'node:crypto';
import type { Policy } from '../../core/policy/policy.ts';
import { agentUrl, type ProviderAddress, RUN_ID } from '../../lib/agent-env/base-urls.ts';
import { CALL_PORT, HEALTH_PORT } from '../../lib/agent-env/ports.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import type { Captured } from '../../sidecar/front-ends/capture/captured.ts';
import type { MemberSettings } from '../../sidecar/front-ends/team/settings.ts';
import type { UsageRow } from '../../sidecar/observe/records/usage-totals.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import type { Sidecar } from '../../sidecar/start/sidecar.ts';
import type { Terminal } from '../command/command.ts';
import { NO_STATE, userStateFolder } from '../command/state-folder.ts';
import { chooseAgentName } from '../naming/agent-name.ts';
import { overriddenProviders } from '../serve/environment.ts';
import { logOf, podName, type StandaloneOptions, startStandalone } from '../serve/in-process-sidecar.ts';
import { LimitNotes } from '../serve/limit-notes.ts';
import { publishRunAddress } from '../serve/run-address.ts';
import { SavedDecisions } from '../serve/saved-decisions.ts';
import type { SummaryForm } from '../serve/summary.ts';
import { join } from './join.ts';
import { runStateOf } from './run-state.ts';

/** The sidecar that governs the command, or the problems that prevent it. */
export type CommandGovernor =
  | {
      readonly kind: 'found';
      readonly origin: string;
      /** FLYBALL_URL of the command: it names the agent and this run. */
      readonly url: string;
      /** The address of its gRPC API; undefined if it serves none. */
      readonly grpcTarget: string | undefined;
      /** The URL of its forward proxy; undefined unless the command is to use it. */
      readonly proxy: string | undefined;
      /** The providers whose base URLs point at it. */
      readonly providers: readonly ProviderAddress[];
      /** Lines about a joined sidecar: where prompts go, and which providers of the command it does not govern. */
      readonly warnings: string;
      readonly heading: string;
      /** The policies that this process read from files at its start. */
      readonly policies: readonly Policy[];
      /** Set if calls are captured. */
      readonly captured: Captured | undefined;
      /** Set if the sidecar runs in this process. */
      readonly sidecar?: Sidecar;
      /**
       * Call it after the command has ended. Closes or leaves the sidecar, and resolves to the usage; undefined if that
       * is unknown.
       */
      leave(): Promise<readonly UsageRow[] | undefined>;
    }
  | { readonly kind: 'none'; readonly problems: readonly string[] };

/** The options of `findGovernor`. */
export type GovernorOptions = {
  readonly settings: StandaloneOptions['settings'] &
    Partial<MemberSettings> & {
      readonly join: URL | undefined;
      readonly summary: SummaryForm;
    };
  readonly terminal: Terminal;
  readonly version: string;
  /** See StandaloneOptions. */
  readonly savesRecords?: boolean;
  /** See StandaloneOptions. */
  readonly flagPolicy?: StandaloneOptions['flagPolicy'];
  /** See StandaloneOptions. */
  readonly capture?: StandaloneOptions['capture'];
  /** See StandaloneOptions. */
  readonly heldKeys?: StandaloneOptions['heldKeys'];
  /** See StandaloneOptions. */
  readonly matches?: StandaloneOptions['matches'];
};

/** Joins the sidecar that the settings name, or starts one. Until `leave`, a descendant `flyball mcp` can find it. */
export async function findGovernor(wish: GovernorOptions, agent: string): Promise<CommandGovernor> {
  const governor = await joinOrStart(wish, agent);
  if (governor.kind === 'none') return governor;
  const removeAddress = publishRunAddress(governor.url);
  return { ...governor, leave: () => governor.leave().finally(removeAddress) };
}

/** Like `findGovernor`, for the agent of this command line. Says so if the agent keeps its interpreter's name. */
export async function findGovernorOf(
  wish: GovernorOptions,
  words: readonly string[],
): Promise<CommandGovernor> {
  const name = await chooseAgentName(words, wish.settings, wish.terminal.env);
  if (name.kind === 'none') return name;
  const governor = await findGovernor(wish, name.agent);
  if (governor.kind === 'found' && name.note !== '' && wish.settings.summary === 'text')
    wish.terminal.err(name.note);
  return governor;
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
  const route = `flyball: prompts, answers and API keys pass through ${server?.origin}, and go on to ${[...hosts].join(', ')}\n`;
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
    heading: `what ${agent} spent`,
    policies: [],
    leave: async () => {
      await captured?.close();
      return usage();
    },
  };
}

async function joinTeam(server: URL, wish: GovernorOptions, agent: string): Promise<CommandGovernor> {
  const { settings, terminal } = wish;
  const { startRelay } = await import('../../sidecar/front-ends/team/relay.ts');
  // With a JSON summary a program reads standard error, so no notes are printed.
  const say = (sentence: string): unknown =>
    settings.summary === 'text' && terminal.err(`flyball: ${sentence}\n`);
  const relay = await startRelay(server, settings, say).catch(toProblem);
  if (relay instanceof Error) return { kind: 'none', problems: [relay.message] };
  const governor = await joinSidecar(relay.url, wish, agent, server);
  if (governor.kind === 'found') return { ...governor, leave: () => governor.leave().finally(relay.close) };
  relay.close();
  return governor;
}

function joinOrStart(wish: GovernorOptions, agent: string): Promise<CommandGovernor> {
  const { join: url } = wish.settings;
  if (url === undefined) return startOwn(wish, agent);
  return (url.protocol === 'https:' ? joinTeam : joinSidecar)(url, wish, agent);
}

async function startOwn(wish: GovernorOptions, agent: string): Promise<CommandGovernor> {
  const { settings, terminal, version, savesRecords, flagPolicy, capture, heldKeys, matches } = wish;
  const state = runStateOf(settings, terminal);
  const folder = settings.state === NO_STATE ? undefined : userStateFolder(terminal.env);
  let sidecar: Sidecar | undefined;
  const saved = new SavedDecisions(folder, (id) => sidecar?.decision(id));
  // With a JSON summary a program reads standard error, so no notes are printed.
  const say = settings.summary === 'text' ? terminal.err : () => undefined;
  const notes = new LimitNotes(say, saved, state.budgetFlags);
  const workload = workloadOf(settings, agent);
  const started = await startStandalone({
    name: `flyball run of ${agent}`,
    settings,
    version,
    terminal,
    savesRecords,
    flagPolicy,
    capture,
    heldKeys,
    matches,
    workload,
    ports: portChoices(settings),
    logForm: settings.summary === 'json' ? 'json' : 'text',
    budgets: state.budgets,
    measuresCacheLoss: true,
    callLimited: (decision) => notes.limited(decision),
  });
  if (started.kind === 'failed') return { kind: 'none', problems: started.problems };
  const own = started.sidecar;
  sidecar = own;
  const origin = `http://127.0.0.1:${own.port}`;
  for (const note of [...startNotes(wish, own.port), ...state.describeSeparate(started.policies)])
    say(`flyball: ${note}\n`);
  return {
    kind: 'found',
    origin,
    // The run id is the pod name, so that calls over gRPC belong to the same session.
    url: agentUrl(origin, agent, RUN_ID.test(workload.pod) ? workload.pod : undefined),
    grpcTarget: own.grpcTarget,
    proxy: settings.forwardProxy ? origin : undefined,
    providers: overriddenProviders(terminal.env, settings.upstreams),
    warnings: '',
    heading: 'who spent what',
    sidecar: own,
    captured: own.captured,
    policies: started.policies,
    leave: async () => {
      await own.close();
      saved.end();
      await state.forgetBudgets();
      return own.usage();
    },
  };
}

function workloadOf(settings: SidecarSettings, agent: string): StandaloneOptions['workload'] {
  return {
    tenant: settings.namespace,
    agent,
    agents: new Set([agent, ...(settings.agents ?? [])]),
    user: settings.user,
    pod: podName({ pod: settings.pod, port: 0 }),
  };
}

/** What the user may not expect of this run: that it limits nothing, and that other commands need its address. */
function startNotes({ settings, flagPolicy }: GovernorOptions, actualPort: number): string[] {
  const { policies, control, port } = settings;
  const isUnlimited = (policies ?? control ?? flagPolicy) === undefined;
  const isMoved = port !== 0 && port !== actualPort;
  return [
    ...(isUnlimited
      ? ['no policy, so calls are only measured; --budget DOLLARS or --policies PATH sets limits']
      : []),
    ...(isMoved
      ? [
          `the usual ports are taken, so this run has port ${actualPort}: flyball top --url http://127.0.0.1:${actualPort}`,
        ]
      : []),
  ];
}

/**
 * The requested ports first. The second choice replaces default ports with free ones, since other runs may use them.
 */
function portChoices({
  port,
  healthPort,
}: SidecarSettings): readonly Pick<SidecarSettings, 'port' | 'healthPort'>[] {
  const second = {
    port: port === CALL_PORT ? 0 : port,
    healthPort: healthPort === HEALTH_PORT ? 0 : healthPort,
  };
  return [{ port, healthPort }, second];
}
