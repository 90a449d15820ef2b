// `flyball run -- COMMAND...`: governs one command, with its own sidecar or with a shared one.

import { toProblem } from '../../lib/runtime/problem.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { startCertifier } from '../../sidecar/front-ends/capture/certifier.ts';
import { GATEWAY_CLIENT_SETTINGS, relayProblem } from '../../sidecar/front-ends/gateway/settings.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import {
  ALWAYS_ON,
  findAlwaysOnPolicies,
  hasWrappers,
  isInAlwaysOnRun,
  withoutWrappers,
} from '../always-on/config.ts';
import { captureCommand } from '../capture/capture-command.ts';
import { BASE_URLS, CAPTURE, goClientCheck } from '../capture/capture-setting.ts';
import { ACCOUNTS } from '../command/accounts.ts';
import { type Command, EXIT, type Invocation } from '../command/command.ts';
import { CONFIRMATION } from '../confirm/shown-code.ts';
import { ownUpstreams } from '../local-sidecar/environment.ts';
import { logOf } from '../local-sidecar/in-process-sidecar.ts';
import { OPEN, openPage, pageProblem } from '../local-sidecar/local-page.ts';
import { escapesAlwaysOn } from '../local-sidecar/outer-sidecars.ts';
import { RUN_SUMMARY, toSummaryForm } from '../local-sidecar/output/summary.ts';
import { settingsProblem } from '../local-sidecar/settings-problem.ts';
import { applySystemSettings } from '../macos/system-settings.ts';
import type { PolicyFile } from '../policy/policy-yaml.ts';
import { keepBlocking } from '../terminal/shared-output.ts';
import type { AlwaysOnRun } from './always-on.ts';
import { type ChildEnd, runChild } from './child.ts';
import { findDisabledFeature, findServerProblem } from './clients/background-servers.ts';
import { clientLimitsProblem } from './clients/claude-code.ts';
import { type CommandSetup, setUpCommand } from './command-setup.ts';
import type { CommandSidecar } from './command-sidecar.ts';
import { connectSidecarFor } from './connect-sidecar.ts';
import { givenLimitFlags, LIMIT_FLAGS, limitFlagsProblem, PRINT_POLICY } from './flag-limits/flags.ts';
import type { KeyHolding } from './hold-keys.ts';
import { isJobStep, runInJobStep, STEP_GRACE_MS } from './job-step/job-step.ts';
import { joinUrl } from './join-url.ts';
import { ContactedHosts } from './observe/contacted-hosts.ts';
import { findLeftoverProcesses } from './observe/leftover-processes.ts';
import { announceLimits } from './output/limits-line.ts';
import { QUIET, RunDisplay } from './output/run-display.ts';
import { reportEnd } from './output/run-end.ts';
import { trackMatches } from './output/run-matches.ts';
import { describeStart } from './output/run-start.ts';

const OPTIONAL_NAMES = PROVIDERS.filter(
  ({ usedIfSet, baseUrlVariables }) => usedIfSet && baseUrlVariables.length > 0,
)
  .map(({ name }) => name)
  .join(', ');

const TABLE = {
  ...LIMIT_FLAGS,
  printPolicy: PRINT_POLICY,
  alwaysOn: ALWAYS_ON,
  ...SIDECAR_SETTINGS,
  join: {
    flag: '--join',
    env: 'FLYBALL_JOIN',
    parser: joinUrl(),
    doc: 'Use the flyball serve sidecar at this URL, with its policies and settings, instead of starting one. An https:// URL is a gateway: prompts and keys then pass through that machine.',
  },
  ...GATEWAY_CLIENT_SETTINGS,
  capture: CAPTURE,
  baseUrls: BASE_URLS,
  clientLimits: {
    flag: '--client-limits',
    env: 'FLYBALL_CLIENT_LIMITS',
    parser: boolean(),
    default: 'false',
    doc: 'Let Claude Code display limit usage. It then behaves as it does behind a gateway: docs/guides/agents-and-providers.md#claude-code.',
  },
  holdKeys: {
    flag: '--hold-keys',
    env: 'FLYBALL_HOLD_KEYS',
    parser: boolean(),
    default: 'false',
    doc: "Keep the providers' API keys, such as OPENAI_API_KEY, in the sidecar, and give COMMAND placeholders, so that a call that bypasses the sidecar gets 401. A key goes only to its own provider. This cannot hide keys in files, or in the memory and environment of your other processes, including this one. See docs/guides/hide-api-keys.md.",
  },
  requireGoverned: {
    flag: '--require-governed',
    env: 'FLYBALL_REQUIRE_GOVERNED',
    parser: boolean(),
    default: 'false',
    doc: 'Exit with 1 if COMMAND succeeds, but no call was governed, one bypassed the sidecar, or a plan ceiling lacked a reading. A bypass is a direct connection to a model provider or a named upstream, or a request that looks like a model call. Other hosts, such as github.com, are only listed. See docs/help/troubleshooting.md#find-bypasses.',
  },
  open: OPEN,
  confirmation: CONFIRMATION,
  accounts: ACCOUNTS,
  summary: RUN_SUMMARY,
  quiet: QUIET,
} as const;

/** `alwaysOn` is set if the user has always-on policies. */
type RunInvocation = Invocation<typeof TABLE> & {
  readonly keychainCas?: readonly string[];
  readonly alwaysOn?: AlwaysOnRun;
};
type HeldKeys = Extract<KeyHolding, { kind: 'held' }>;

/** The settings that are allowed with --join. All others belong to the joined sidecar. */
const JOIN_SETTINGS: ReadonlySet<keyof SettingsOf<typeof TABLE>> = new Set([
  'join',
  'accounts',
  'alwaysOn',
  'budget',
  'planCeiling',
  'callsPerMinute',
  'denyTools',
  'holdKeys',
  'agent',
  'summary',
  'quiet',
  'clientLimits',
  'forwardProxy',
  'capture',
  'baseUrls',
  'requireGoverned',
  'token',
  'ca',
  'cert',
  'key',
]);

/** The settings that are also allowed with --join if the run has limits of its own. They affect only those limits. */
const OWN_LIMIT_SETTINGS: readonly (keyof SettingsOf<typeof TABLE>)[] = ['state', 'prices', 'confirmation'];

/** Governs one command. */
export const run: Command<typeof TABLE> = {
  name: 'run',
  summary: 'run a command with limits on its model and tool calls',
  group: 'govern',
  exitCodes: {
    0: 'COMMAND succeeded. Its other exit codes are passed through; if a signal kills it, the run dies of the same signal',
    1: 'with --require-governed: no call was governed, or one bypassed the sidecar or its plan ceiling',
    125: 'Flyball failed, and COMMAND was not started',
    126: 'COMMAND is not executable',
    127: 'COMMAND was not found',
  },
  usage: [
    'run [--budget DOLLARS[/day]] [--policies PATH] [settings] -- COMMAND [ARGUMENT...]',
    'run --control URL[,URL] [settings] -- COMMAND [ARGUMENT...]',
    'run --join URL [--agent NAME] [--budget DOLLARS[/day]] -- COMMAND [ARGUMENT...]',
    'run --join https://HOST --token FILE -- COMMAND [ARGUMENT...]',
  ],
  description:
    "Starts a sidecar on this machine, points COMMAND's SDKs at it (OPENAI_BASE_URL, ANTHROPIC_BASE_URL,\n" +
    'GOOGLE_GEMINI_BASE_URL), runs COMMAND, reports which limit holds or denies a call, and prints a usage summary on exit.\n' +
    'Calls to a model host that ignore the base URLs are captured: docs/explanation/capture.md#capture. For a known\n' +
    'agent, such as claude or codex, no base URL is set: its model calls are captured at their real addresses.\n' +
    `These providers are also governed if their environment variables are set (docs/guides/agents-and-providers.md#providers):\n${OPTIONAL_NAMES}.\n` +
    'COMMAND needs no changes; its exit code and signals are passed through. A base URL that is already set is used as the\n' +
    'upstream. With --upstream NAME=URL, HTTP tools are available at $FLYBALL_URL/upstream/NAME/... Programs that do not\n' +
    'use HTTP can call the gRPC API at $FLYBALL_GRPC (requires --grpc-port or --grpc-socket), or\n' +
    'wrap their functions in limited(): docs/guides/your-own-code.md#limit-a-function. Policies are reloaded when their files change.\n' +
    'Limits from flags, from --policies and from ~/.config/flyball/policies all apply. Without any, calls are only measured.\n' +
    'With --join, an existing flyball serve is used instead of a new sidecar, so that several commands share\n' +
    'its limits. It must forward to the same upstreams that COMMAND would otherwise call. Limit flags apply in addition.\n' +
    'The usage of daily and other shared budgets carries over to later runs: see flyball usage.',
  examples: [
    ['flyball run --budget 2 -- claude', 'at most about $2 for this run'],
    [
      'flyball run --budget 5/day --deny-tools action:DeleteFiles -- codex',
      '$5 a day, and deny deleting files',
    ],
    ['flyball run -- python agent.py', 'measure what this agent spends'],
    [
      'flyball run --policies policies/ -- python agent.py',
      'an agent that uses the OpenAI, Anthropic or Google SDK',
    ],
    ['flyball run --policies p.yaml --label app=review -- npm start', 'labels select the policies'],
    [
      'flyball run --policies p.yaml --upstream mail=http://127.0.0.1:9000 -- ./agent',
      'a tool server with limits',
    ],
    [
      'flyball run --policies p.yaml --upstream openai=vllm+http://gpu:8000/v1 -- ./agent',
      'a model on your own GPU',
    ],
    [
      'flyball run --policies p.yaml --hold-keys --require-governed --summary github -- ./ci.sh',
      'in CI: fail if a call is not governed',
    ],
    ['flyball run --join http://127.0.0.1:15580 -- python agent.py', 'share the limits of a flyball serve'],
  ],
  table: TABLE,
  commonFlags: [
    '--budget',
    '--plan-ceiling',
    '--calls-per-minute',
    '--deny-tools',
    '--policies',
    '--agent',
    '--open',
    '--join',
  ],
  positionals: { max: 0, hint: () => 'Put the command to run after --' },
  takesCommandLine: true,
  run: async (invocation) => {
    const { terminal, settings, given, fail } = invocation;
    // The YAML library is loaded only for a run that has such flags.
    const flags =
      givenLimitFlags(given).length === 0
        ? undefined
        : (await import('./flag-limits/flag-policy.ts')).toFlagPolicy(settings);
    if (flags?.kind === 'invalid') return fail(flags.problem, EXIT.usage);
    const pod = settings.pod ?? flags?.pod;
    if (!settings.printPolicy) return start({ ...invocation, settings: { ...settings, pod } }, flags?.file);
    if (flags === undefined)
      return fail(
        '--print-policy requires --budget, --plan-ceiling, --calls-per-minute or --deny-tools',
        EXIT.usage,
      );
    terminal.out(flags.file.text);
    return EXIT.ok;
  },
};

async function start(invocation: RunInvocation, flagPolicy: PolicyFile | undefined): Promise<number> {
  const { terminal, given, rest, fail } = invocation;
  keepBlocking('stdout');
  keepBlocking('stderr');
  const problem =
    limitFlagsProblem(given) ??
    usageProblem(invocation) ??
    keepBaseUrlsProblem(invocation) ??
    limitsProblem(invocation) ??
    gatewayProblem(invocation);
  if (problem !== undefined) return fail(problem, EXIT.usage);
  const planned = await withAlwaysOn(invocation).then(withSystemSettings).catch(toProblem);
  if (planned instanceof Error) return fail(planned.message, EXIT.failed);
  const { settings } = planned;
  if (!settings.holdKeys) return govern(planned, flagPolicy, undefined);
  const held = (await import('./hold-keys.ts')).holdKeys(rest, terminal.env, settings.upstreams);
  if (held.kind === 'invalid') return fail(`${given.get('holdKeys')}: ${held.problem}`, EXIT.usage);
  // From here on, use the environment without API keys, so that no variable or helper process can inherit a key.
  return govern({ ...planned, terminal: { ...terminal, env: held.env } }, flagPolicy, held);
}

/** Applies the always-on recipe to the settings, and to the environment in place. */
async function withAlwaysOn(invocation: RunInvocation): Promise<RunInvocation> {
  const { settings, terminal } = invocation;
  const { env } = terminal;
  env.PATH &&= withoutWrappers(env.PATH);
  const folder = settings.alwaysOn || escapesOuterRun(invocation) ? findAlwaysOnPolicies(env) : undefined;
  if (folder === undefined) return invocation;
  const alwaysOn = (await import('./always-on.ts')).planAlwaysOn(folder, invocation, env);
  return { ...invocation, settings: { ...settings, ...alwaysOn.settings }, alwaysOn };
}

/** Whether the run must enforce the always-on policies itself, although an enclosing run has taken them over. */
function escapesOuterRun({ settings, terminal: { env } }: RunInvocation): boolean {
  if (!isInAlwaysOnRun(env)) return false;
  const own = ownUpstreams(env);
  const urls = new Map([...(own.kind === 'found' ? own.urls : []), ...(settings.upstreams ?? [])]);
  return escapesAlwaysOn(env, settings.join ? [settings.join] : [...urls.values()]);
}

/** Call it after `withAlwaysOn`, so that the service's proxy takes precedence over the system's. */
async function withSystemSettings(invocation: RunInvocation): Promise<RunInvocation> {
  return { ...invocation, keychainCas: await applySystemSettings(invocation.terminal, process.platform) };
}

async function govern(
  invocation: RunInvocation,
  flagPolicy: PolicyFile | undefined,
  held: HeldKeys | undefined,
): Promise<number> {
  const { terminal } = invocation;
  const setup = setUpCommand(invocation.rest, invocation.settings, terminal, invocation.secretEnv);
  const { mode } = setup.plan;
  const hosts = new ContactedHosts(invocation.settings.upstreams);
  const isOldGoClient = goClientCheck(process.platform, invocation.settings.capture);
  const capture = mode === 'off' ? undefined : { mode, observer: hosts, isOldGoClient, ...startCertifier() };
  const isStep = isJobStep(invocation.settings.summary, terminal.env);
  const settings = {
    ...invocation.settings,
    ...setup.settings,
    ...(isStep && !invocation.given.has('grace') && { grace: STEP_GRACE_MS }),
    summary: toSummaryForm(invocation.settings.summary),
  };
  const display = new RunDisplay(invocation);
  const beside = display.terminal;
  const matches = trackMatches(settings, beside);
  const connected = await connectSidecarFor(
    {
      ...invocation,
      settings,
      terminal: beside,
      flagPolicy,
      alwaysOnFolder: invocation.alwaysOn?.folder,
      capture,
      heldKeys: held?.keys,
      matches,
      client: setup.plan.agent,
      onStarted: announceLimits(settings, (line) => display.announce(line)),
      onCall: display.isBrief ? () => display.printFirstLine() : undefined,
      // The web UI asks for the code before it sends a request.
      showsCodeOnDemand: settings.quiet && !settings.open,
    },
    invocation.rest,
  );
  if (connected.kind === 'none') {
    capture?.cancel();
    display.end();
    for (const each of connected.problems) terminal.err(`flyball run: ${each}\n`);
    return EXIT.failed;
  }
  const started = { setup, connected, held, hosts, isStep, display };
  const { env, ...ended } = await runCommand({ ...invocation, settings, terminal: beside }, started);
  const used = await connected.leave();
  display.end();
  return reportEnd(invocation, {
    ...ended,
    heading: connected.heading,
    briefStatus: display.isBrief ? (display.status()?.text ?? '') : undefined,
    ...used,
    capture: mode,
    agent: setup.plan.agent,
    hosts,
    matches: connected.sidecar && matches,
    leftoverProcesses: await findLeftoverProcesses(env, terminal.env, process.platform),
  });
}

type StartedRun = {
  readonly setup: CommandSetup;
  readonly connected: Extract<CommandSidecar, { kind: 'found' }>;
  readonly held: HeldKeys | undefined;
  readonly hosts: ContactedHosts;
  /** Whether the run is a step of a CI job. */
  readonly isStep: boolean;
  readonly display: RunDisplay;
};

/** Runs the command under a started sidecar. Resolves to how it ended, and to the environment that it had. */
async function runCommand(
  invocation: RunInvocation,
  { setup, connected, held, hosts, isStep, display }: StartedRun,
): Promise<{
  readonly end: ChildEnd;
  readonly env: NodeJS.ProcessEnv;
  readonly scanFailure: string | undefined;
}> {
  const { settings, terminal } = invocation;
  if (settings.open && connected.sidecar) await openPage(connected.sidecar, terminal);
  const captured = captureCommand(setup.plan, connected.captured, terminal, invocation.keychainCas);
  const prepared = setup.finish(connected, captured);
  const remarks = [captured, prepared, held?.describe(captured.mode) ?? []].flat();
  // The notes about a known agent are the same at every start.
  const hasNotes = settings.summary === 'text' && !(display.isBrief && setup.plan.agent);
  terminal.err(describeStart({ ...invocation, hasNotes }, connected, captured.mode, remarks));
  const command = display.start(prepared, connected.sidecar);
  if (captured.reportFolder !== undefined)
    hosts.startReading(captured.reportFolder, new URL(connected.origin));
  // Loaded lazily, because `serve` shares this file's bundle.
  const { watchRun } = await import('./direct/direct-watch.ts');
  const endWatch = await watchRun(connected.upstreams, settings.upstreams, {
    capture: captured.mode,
    hosts,
    log: logOf(terminal, settings.summary === 'json' ? 'json' : 'text'),
  });
  const end = await (isStep
    ? runInJobStep(command, terminal, () => void connected.sidecar?.close())
    : runChild(command.words, command.env, { onStart: connected.commandStarted }));
  const scanFailure = await endWatch();
  hosts.stopReading();
  captured.remove();
  return { end, env: command.env, scanFailure };
}

function keepBaseUrlsProblem({ settings, given }: RunInvocation): string | undefined {
  if (settings.baseUrls !== 'keep' || (settings.capture !== 'off' && !settings.clientLimits))
    return undefined;
  const other = settings.clientLimits
    ? `${given.get('clientLimits')}, which needs the sidecar as the base URL`
    : `${given.get('capture')} off, because no call would reach the sidecar`;
  return `${given.get('baseUrls')}: keep cannot be combined with ${other}: remove one of the two`;
}

function limitsProblem({ settings, terminal }: RunInvocation): string | undefined {
  return settings.clientLimits ? clientLimitsProblem(terminal.env) : undefined;
}

/** A script gets only a warning. In a terminal, the agent's UI would hide that. */
function gatewayProblem({ settings, rest, terminal }: RunInvocation): string | undefined {
  if (!settings.requireGoverned && !terminal.isErrOnScreen()) return undefined;
  const problem = findServerProblem(rest, terminal.env);
  if (!hasWrappers(terminal.env)) return problem;
  // The user may not have typed `flyball`, so the agent's own error would not explain the cause.
  const cause = problem ?? findDisabledFeature(rest);
  return cause && `${cause}. To run it without limits: ${ALWAYS_ON.env}=false ${rest[0]} ...`;
}

function usageProblem({ settings, given, rest, terminal }: RunInvocation): string | undefined {
  if (rest.length === 0)
    return 'missing argument COMMAND. For example: flyball run --policies policies/ -- python agent.py';
  const isGateway = settings.join?.protocol === 'https:';
  const problem = relayProblem(given, isGateway);
  if (problem !== undefined) return problem;
  if (isGateway && settings.forwardProxy)
    return "--forward-proxy cannot be used with a gateway, because agents could reach every host in the server's network: name each host with --upstream on the server";
  // If the policies variable is set but empty, require policies. An empty value is more likely a mistake in a script
  // than a request to run without limits.
  const needsPolicies = terminal.env[TABLE.policies.env] === '';
  if (settings.join === undefined)
    return settingsProblem(given, needsPolicies) ?? pageProblem(settings.open ? '--open' : undefined, given);
  const hasOwnLimits =
    givenLimitFlags(given).length > 0 ||
    (settings.alwaysOn && findAlwaysOnPolicies(terminal.env) !== undefined);
  const allowed = new Set<string>([...JOIN_SETTINGS, ...(hasOwnLimits ? OWN_LIMIT_SETTINGS : [])]);
  const foreign = [...given].filter(([name]) => !allowed.has(name));
  if (foreign.length === 0) return undefined;
  const names = foreign.map(([, origin]) => origin).join(', ');
  return `${names}: cannot be combined with --join; configure this on the joined flyball serve instead`;
}
