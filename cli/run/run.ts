// `flyball run -- COMMAND...`: governs one command, with its own sidecar or with a shared one.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isUsed, type NamedUpstreams, standardProviders } from '../../lib/agent-env/base-urls.ts';
import { setupHintOf } from '../../lib/agent-env/clients.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { startCertifier } from '../../sidecar/front-ends/capture/certifier.ts';
import { MEMBER_SETTINGS, memberProblem } from '../../sidecar/front-ends/team/settings.ts';
import type { UsageRow } from '../../sidecar/observe/records/usage-totals.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { type CommandCapture, captureCommand } from '../capture/capture-command.ts';
import { CAPTURE, type CaptureMode, findAgentCas } from '../capture/capture-setting.ts';
import { hasOldNode } from '../capture/old-node.ts';
import { type Command, EXIT, type Invocation, type Terminal } from '../command/command.ts';
import { errStyle } from '../command/output-style.ts';
import { CONFIRMATION } from '../confirm/shown-code.ts';
import {
  describeUnclearProviders,
  findBedrockFix,
  governedEnvironment,
  grpcEnvironment,
  withForwardProxy,
} from '../serve/environment.ts';
import { OPEN, openPage, pageProblem } from '../serve/local-page.ts';
import { settingsProblem } from '../serve/settings-problem.ts';
import { renderSummary, SUMMARY } from '../serve/summary.ts';
import { DrawnTerminal } from '../terminal/drawn-terminal.ts';
import { type ChildEnd, exitCodeOf, runChild } from './child.ts';
import { redirectClients } from './client-command.ts';
import { clientLimitsEnvironment, clientLimitsProblem } from './client-limits.ts';
import { type CommandGovernor, findGovernorOf } from './command-governor.ts';
import { geminiApiBase, withGeminiApiBase } from './gemini-api-base.ts';
import { geminiEnvironment } from './gemini-cli.ts';
import { describeIdleToolRules } from './idle-tool-rules.ts';
import { joinUrl } from './join.ts';

const OPTIONAL_NAMES = PROVIDERS.filter(
  ({ usedIfSet, baseUrlVariables }) => usedIfSet && baseUrlVariables.length > 0,
)
  .map(({ name }) => name)
  .join(', ');

const TABLE = {
  ...SIDECAR_SETTINGS,
  join: {
    flag: '--join',
    env: 'FLYBALL_JOIN',
    parser: joinUrl(),
    doc: 'Use the sidecar of this flyball serve, with its policies and settings, instead of one of its own. With https:// it is a team server: prompts and keys then pass through that machine.',
  },
  ...MEMBER_SETTINGS,
  capture: CAPTURE,
  clientLimits: {
    flag: '--client-limits',
    env: 'FLYBALL_CLIENT_LIMITS',
    parser: boolean(),
    default: 'false',
    doc: 'Let Claude Code show the usage of limits. It then behaves as it does behind a gateway: docs/guides/agents-and-providers.md#claude-code.',
  },
  open: OPEN,
  confirmation: CONFIRMATION,
  summary: SUMMARY,
} as const;

type RunInvocation = Invocation<typeof TABLE>;

/** The settings that are allowed with --join. All others belong to the joined sidecar. */
const JOIN_SETTINGS: ReadonlySet<keyof SettingsOf<typeof TABLE>> = new Set([
  'join',
  'agent',
  'summary',
  'clientLimits',
  'forwardProxy',
  'capture',
  'token',
  'ca',
  'cert',
  'key',
]);

type GovernedCommand = {
  readonly settings: {
    readonly upstreams: NamedUpstreams | undefined;
    readonly capture: CaptureMode;
    readonly clientLimits: boolean;
  };
  readonly rest: readonly string[];
  readonly terminal: Terminal;
};

/** Under `--capture off` these providers keep their base URLs, unless the user names them. */
const ONLY_WITH_CAPTURE: ReadonlySet<string> = new Set(['aws-anthropic', 'azure-anthropic']);

/** Governs one command. */
export const run: Command<typeof TABLE> = {
  name: 'run',
  summary: 'govern a command: limits for its model and tool calls',
  group: 'govern',
  exitCodes: {
    0: 'COMMAND succeeded. Its other exit codes pass through too; 128+N means signal N',
    125: 'Flyball failed, and COMMAND was not started',
    126: 'COMMAND is not executable',
    127: 'COMMAND was not found',
  },
  usage: [
    'run [--policies PATH] [settings] -- COMMAND [ARGUMENT...]',
    'run --control URL[,URL] [settings] -- COMMAND [ARGUMENT...]',
    'run --join URL [--agent NAME] -- COMMAND [ARGUMENT...]',
    'run --join https://HOST --token FILE -- COMMAND [ARGUMENT...]',
  ],
  description:
    'Starts a sidecar on this machine, points the SDKs of COMMAND at it (OPENAI_BASE_URL, ANTHROPIC_BASE_URL,\n' +
    'GOOGLE_GEMINI_BASE_URL), runs COMMAND, says which limit holds or denies a call, and prints at the end who spent what.\n' +
    'Calls of Node and Python that go to a model host by another address are captured: docs/guides/agents-and-providers.md#capture.\n' +
    `These providers are governed too if the environment has their variables (docs/guides/agents-and-providers.md#providers):\n${OPTIONAL_NAMES}.\n` +
    'COMMAND needs no change; its exit code and its signals pass through. A base URL that is already set stays the\n' +
    'upstream. Tools that are called over HTTP are reached at $FLYBALL_URL/upstream/NAME/... once --upstream NAME=URL is\n' +
    'given; programs that do not use HTTP call the gRPC API at $FLYBALL_GRPC once --grpc-port or --grpc-socket is given, or\n' +
    'wrap their functions in limited(): docs/guides/your-own-code.md#limit-a-function. Policies are read again when their files change.\n' +
    'Without policies it only measures: no limit applies.\n' +
    'With --join no sidecar is started: the one of a flyball serve is used, so that several commands share\n' +
    'its limits. It must forward to where the calls of COMMAND went before.\n' +
    'Budget usage carries over to later runs: see flyball usage.',
  examples: [
    ['flyball run -- python agent.py', 'what does this agent spend'],
    [
      'flyball run --policies policies/ -- python agent.py',
      'an agent on the SDK of OpenAI, Anthropic or Google',
    ],
    ['flyball run --policies p.yaml --label app=review -- npm start', 'labels choose the policies'],
    [
      'flyball run --policies p.yaml --upstream mail=http://127.0.0.1:9000 -- ./agent',
      'a tool server with limits',
    ],
    [
      'flyball run --policies p.yaml --upstream openai=vllm+http://gpu:8000/v1 -- ./agent',
      'a model on your own GPU',
    ],
    ['flyball run --join http://127.0.0.1:15580 -- python agent.py', 'the limits of a flyball serve'],
  ],
  table: TABLE,
  run: async (invocation) => {
    const { terminal } = invocation;
    const problem = usageProblem(invocation) ?? limitsProblem(invocation);
    if (problem !== undefined) {
      terminal.err(`flyball run: ${problem}\n`);
      return EXIT.usage;
    }
    const { capture: mode, join } = invocation.settings;
    const capture = mode === 'off' ? undefined : { mode, ...startCertifier() };
    const isNodeOld = mode !== 'off' && hasOldNode(invocation.rest, terminal.env);
    const client = redirectClients(invocation.rest, terminal, {
      ...invocation.settings,
      isShared: join !== undefined,
    });
    const given = { ...invocation.settings, ...client.settings };
    const settings = mode === 'off' ? given : withCapturedHosts(given, terminal.env);
    const screen = new DrawnTerminal(terminal.err);
    const beside = {
      ...terminal,
      err: (text: string) => screen.say(text),
      alert: (text: string) => screen.alert(text),
    };
    const wish = {
      ...invocation,
      settings,
      terminal: beside,
      capture,
    };
    const governor = await findGovernorOf(wish, invocation.rest);
    if (governor.kind === 'none') {
      capture?.cancel();
      screen.end();
      for (const each of governor.problems) terminal.err(`flyball run: ${each}\n`);
      return EXIT.failed;
    }
    if (settings.open && governor.sidecar) await openPage(governor.sidecar, beside);
    const own = { env: terminal.env, isNodeOld: await isNodeOld };
    const hooked = captureCommand(toCommandEnvironment(wish, governor), own, governor.captured);
    terminal.err(describeStart(wish, governor, hooked));
    const redirected = client.redirect({ words: invocation.rest, env: hooked.env }, governor.url);
    const end = await runChild(redirected.words, redirected.env);
    hooked.remove();
    const usage = await governor.leave();
    screen.end();
    terminal.err(describeEnd(invocation, end, { heading: governor.heading, usage }));
    return exitCodeOf(end);
  },
};

const VARIABLES = standardProviders(PROVIDERS).flatMap(({ baseUrlVariables }) =>
  baseUrlVariables.slice(0, 1),
);

const OLLAMA_HINTS = {
  off: 'flyball: if it calls Ollama, set OLLAMA_HOST=127.0.0.1:11434 (for LiteLLM, OLLAMA_API_BASE=http://127.0.0.1:11434)\n',
  on: 'flyball: if a native program calls Ollama, set OLLAMA_HOST=127.0.0.1:11434\n',
} as const;

const CAPTURE_LEADS = {
  hooks:
    'a native program needs --capture all, and a host that is not in docs/guides/agents-and-providers.md#captured-hosts-and-certificates needs --upstream NAME=API+URL',
  all: 'if it calls a host that is not in docs/guides/agents-and-providers.md#captured-hosts-and-certificates, name that with --upstream NAME=API+URL',
} as const;

/** Variables that give an AWS SDK a region or credentials. */
const AWS_VARIABLE =
  /^AWS_(?:(?:DEFAULT_)?REGION|PROFILE|ACCESS_KEY_ID|ROLE_ARN|CONFIG_FILE|SHARED_CREDENTIALS_FILE|CONTAINER_CREDENTIALS_\w+)$/;

/** What `flyball run` was given. */
type EndedCommand = {
  readonly words: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly upstreams: NamedUpstreams | undefined;
  readonly isJoined: boolean;
  readonly capture: CaptureMode;
};

/** A sidecar that captures connects in the agent's place, so it must know the agent's further hosts and its CAs. */
function withCapturedHosts(
  settings: RunInvocation['settings'],
  env: NodeJS.ProcessEnv,
): RunInvocation['settings'] {
  const cas = [settings.podCas ?? [], findAgentCas(env)].flat();
  return {
    ...settings,
    podCas: cas.join(':') || undefined,
    upstreams: settings.join === undefined ? withGeminiApiBase(settings.upstreams, env) : undefined,
  };
}

function limitsProblem({ settings, terminal }: RunInvocation): string | undefined {
  return settings.clientLimits ? clientLimitsProblem(terminal.env) : undefined;
}

function usageProblem({ settings, given, words, rest, terminal }: RunInvocation): string | undefined {
  if (words.length > 0) return `unexpected argument "${words[0]}". Put the command to run after --`;
  if (rest.length === 0)
    return 'missing argument COMMAND. For example: flyball run --policies policies/ -- python agent.py';
  const isTeam = settings.join?.protocol === 'https:';
  const problem = memberProblem(given, isTeam);
  if (problem !== undefined) return problem;
  if (isTeam && settings.forwardProxy)
    return '--forward-proxy: a team server is no proxy for other machines; leave it out';
  if (settings.join !== undefined && settings.forwardProxy && settings.capture === 'all')
    return `${given.get('capture')}: with --join, all cannot be combined with --forward-proxy; leave one of them out`;
  // An empty variable is more likely a mistake in a script than the wish to run without limits.
  const needsPolicies = terminal.env[TABLE.policies.env] === '';
  if (settings.join === undefined)
    return settingsProblem(given, needsPolicies) ?? pageProblem(settings.open ? '--open' : undefined, given);
  const foreign = [...given].filter(([name]) => !(JOIN_SETTINGS as ReadonlySet<string>).has(name));
  if (foreign.length === 0) return undefined;
  const names = foreign.map(([, origin]) => origin).join(', ');
  return `${names}: with --join this is a setting of the joined sidecar; give it to flyball serve, and unset it here`;
}

function describeStart(
  { settings, terminal: { env } }: RunInvocation,
  governor: Extract<CommandGovernor, { kind: 'found' }>,
  capture: CommandCapture,
): string {
  return (
    (settings.summary === 'text' ? capture.note : '') +
    describeIdleToolRules(governor.policies, settings, governor.providers, env) +
    describeUnclearProviders(
      env,
      settings.upstreams,
      settings.join === undefined ? settings.capture : 'joined',
    ) +
    governor.warnings +
    capture.warnings
  );
}

function describeEnd(
  { settings, rest, terminal }: RunInvocation,
  end: ChildEnd,
  { heading, usage }: { readonly heading: string; readonly usage: readonly UsageRow[] | undefined },
): string {
  if (end.kind === 'not-started') return `flyball run: ${end.problem}\n`;
  if (usage === undefined) {
    return 'flyball run: the sidecar does not answer any more; its own summary says who spent what\n';
  }
  const summary = renderSummary(
    settings.summary,
    usage,
    { heading, exitCode: exitCodeOf(end) },
    errStyle(terminal),
  );
  const command = {
    words: rest,
    env: terminal.env,
    upstreams: settings.upstreams,
    isJoined: settings.join !== undefined,
    capture: settings.capture,
  };
  return settings.summary === 'text' ? summary + describeUngoverned(command, usage) : summary;
}

/** The user's environment, with its base URLs at the sidecar. */
function toCommandEnvironment(
  { settings: { upstreams, capture, clientLimits }, rest, terminal }: GovernedCommand,
  { url, providers, proxy, grpcTarget }: Extract<CommandGovernor, { kind: 'found' }>,
): NodeJS.ProcessEnv {
  const isCaptured = capture !== 'off';
  const overridden = providers.filter(
    ({ name }) => isCaptured || upstreams?.has(name) || !ONLY_WITH_CAPTURE.has(name),
  );
  // Gemini CLI runs in Node, so with an API key it needs no base URL to be captured.
  const ofGemini =
    isCaptured && terminal.env.GEMINI_API_KEY ? { ...terminal, err: () => undefined } : terminal;
  const env = geminiEnvironment(rest, ofGemini, {
    ...withForwardProxy(governedEnvironment(terminal.env, url, overridden, upstreams), proxy),
    ...(isCaptured && geminiApiBase(url, upstreams, terminal.env)),
    ...grpcEnvironment(grpcTarget),
  });
  return clientLimits ? clientLimitsEnvironment(env) : env;
}

/** Says how to point the agent at the sidecar; '' if any call arrived. */
export function describeUngoverned(command: EndedCommand, usage: readonly UsageRow[]): string {
  // A wrong path and a WebSocket are denied before an upstream is known, so they do not count.
  if (usage.some(({ admitted, upstream }) => admitted > 0 || upstream !== 'unknown')) return '';
  const { words, env, upstreams, isJoined, capture } = command;
  const fix = mayCallAws(env) ? findBedrockFix(env, upstreams, isJoined) : undefined;
  const ofBedrock = fix === undefined ? '' : `flyball: if it makes calls to Amazon Bedrock, ${fix}\n`;
  const lead = setupHintOf(words);
  const ofOllama =
    lead === undefined && isOllamaLeftOut(command) ? OLLAMA_HINTS[capture === 'off' ? 'off' : 'on'] : '';
  return `flyball: nothing was governed: ${lead ?? (capture === 'off' ? usualLead() : CAPTURE_LEADS[capture])}\n${ofOllama}${ofBedrock}`;
}

/** Whether clients of Ollama were left to call its default address. A variable that is set has its own warning. */
function isOllamaLeftOut({ env, upstreams }: EndedCommand): boolean {
  return PROVIDERS.some(
    (provider) => provider.name === 'ollama' && !isUsed(provider, env) && !upstreams?.has('ollama'),
  );
}

function mayCallAws(env: NodeJS.ProcessEnv): boolean {
  if (Object.keys(env).some((name) => env[name] && AWS_VARIABLE.test(name))) return true;
  return env.HOME !== undefined && existsSync(join(env.HOME, '.aws'));
}

/** Built lazily: loading the locale data takes 50 ms and some memory. */
function usualLead(): string {
  const names = new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(VARIABLES);
  return `an agent must read its address from ${names}`;
}
