// Prepares the command for `flyball run`: first the sidecar settings, then the command's arguments and environment.

import type { BaseUrlMode, NamedUpstreams, ProviderAddress } from '../../lib/agent-env/base-urls.ts';
import type { Secret } from '../../lib/runtime/secret.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { isSidecarAt } from '../../sidecar/upstream/forwarding-loop.ts';
import type { CommandCapture } from '../capture/capture-command.ts';
import { type CaptureMode, findAgentCas } from '../capture/capture-setting.ts';
import { type CommandPlan, planCommand } from '../capture/command-plan.ts';
import { findAgent } from '../capture/started-program.ts';
import type { Terminal } from '../command/command.ts';
import {
  governedEnvironment,
  grpcEnvironment,
  ownUpstreams,
  toInheritedUpstreams,
  withForwardProxy,
} from '../local-sidecar/environment.ts';
import { describeGateways } from './clients/agent-gateways.ts';
import { describeServers, withoutServers } from './clients/background-servers.ts';
import { claudeCode } from './clients/claude-code.ts';
import type { ClientSetup, RunningSidecar, StartedCommand } from './clients/client-setup.ts';
import { codex, codexProxy } from './clients/codex.ts';
import { liteLlm } from './clients/gemini-api-base.ts';
import { geminiCli } from './clients/gemini-cli.ts';
import type { CommandSidecar } from './command-sidecar.ts';
import { findHookDefaults, findOwnProxySetting, findPipe, readEnvFiles } from './env-files.ts';
import { describeUncaptured, findOwnAddresses, type OwnAddress, withOwnAddresses } from './own-addresses.ts';

/** Order matters: Gemini CLI removes a variable that LiteLLM's setup reads. */
const CLIENT_SETUPS: readonly ClientSetup[] = [
  codex,
  codexProxy,
  liteLlm,
  geminiCli,
  claudeCode,
  withoutServers,
];

/** Under `--capture off` these providers keep their base URLs, unless the user names them. */
const ONLY_WITH_CAPTURE: ReadonlySet<string> = new Set(['aws-anthropic', 'azure-anthropic']);

const UPSTREAMS_VARIABLE = SIDECAR_SETTINGS.upstreams.env;

type SetupSettings = {
  readonly upstreams: NamedUpstreams | undefined;
  readonly podCas: string | undefined;
  readonly capture: CaptureMode | undefined;
  readonly baseUrls: BaseUrlMode | undefined;
  readonly join: URL | undefined;
  readonly port: number;
  readonly forwardProxy: boolean;
  readonly clientLimits: boolean;
};

type Connection = Extract<CommandSidecar, { kind: 'found' }>;

export type CommandSetup = {
  readonly plan: CommandPlan;
  /**
   * The settings for the sidecar. With capture on, the sidecar connects on the agent's behalf, so it needs the agent's
   * additional hosts and CAs.
   */
  readonly settings: Pick<SetupSettings, 'upstreams' | 'podCas'>;
  /** Returns the final command, with notes and warnings about its background server and base URLs. */
  finish(connected: Connection, capture: CommandCapture): StartedCommand & Remarks;
};

/** Notes and warnings for the user, one sentence each. */
export type Remarks = { readonly notes: readonly string[]; readonly warnings: readonly string[] };

/** Plans the setup by reading the command's files and inspecting its program. Does not start or write anything. */
export function setUpCommand(
  words: readonly string[],
  settings: SetupSettings,
  terminal: Terminal,
  secretEnv?: Secret<NodeJS.ProcessEnv>,
): CommandSetup {
  const { env } = terminal;
  const { upstreams: named, clientLimits } = settings;
  const isJoined = settings.join !== undefined;
  const hasHiddenUpstreams = UPSTREAMS_VARIABLE in (secretEnv?.reveal() ?? {});
  const { addresses, pipe, plan } = examine(words, settings, env);
  const isCaptured = plan.mode !== 'off';
  const { upstreams, apply } = setUpClients({
    words,
    terminal,
    upstreams: named,
    isJoined,
    isCaptured,
    clientLimits,
  });
  const isSidecar = (url: URL): boolean => isSidecarAt(url, settings.port) || url.pathname.includes('/@');
  return {
    plan,
    settings: {
      upstreams:
        isCaptured && !isJoined ? withOwnAddresses(upstreams, addresses, { named, isSidecar }) : upstreams,
      podCas: [settings.podCas ?? [], findCas(plan, env)].flat().join(':') || undefined,
    },
    finish: (connected, capture) => {
      const keeps = (url: URL): boolean => plan.keepsBaseUrls && capture.reaches(url);
      const isOverridden = (provider: ProviderAddress): boolean =>
        named?.has(provider.name) ||
        ((isCaptured || !ONLY_WITH_CAPTURE.has(provider.name)) &&
          !keepsBaseUrl(provider, env, addresses, keeps));
      const governed = {
        ...withForwardProxy(
          governedEnvironment(env, connected.url, connected.providers.filter(isOverridden), named),
          connected.proxy,
        ),
        ...grpcEnvironment(connected.grpcTarget),
        ...(hasHiddenUpstreams &&
          named && { [UPSTREAMS_VARIABLE]: toInheritedUpstreams(named, connected.url) }),
        ...capture.variables,
      };
      const command = apply({ words, env: governed }, { url: connected.url, capture: capture.mode, keeps });
      // Ignore an address if Flyball has set its variable, because the variable takes precedence over most files.
      const inUse = addresses.filter(
        ({ variable, overridesEnv }) => overridesEnv || command.env[variable] === env[variable],
      );
      return {
        ...command,
        ...joinRemarks(describeServers(words, env), describeAddresses(inUse, pipe, capture, isJoined), {
          notes: [],
          warnings: describeGateways(command, capture.reaches),
        }),
      };
    },
  };
}

/**
 * Finds the base URLs that the command configures itself, and the capture mode that it needs. `pipe` is an env file
 * that cannot be read because it is a named pipe.
 */
function examine(
  words: readonly string[],
  { upstreams: named, capture, baseUrls, clientLimits, forwardProxy }: SetupSettings,
  env: NodeJS.ProcessEnv,
): {
  readonly addresses: readonly OwnAddress[];
  readonly pipe: string | undefined;
  readonly plan: CommandPlan;
} {
  const files = readEnvFiles(words, env);
  // Claude Code shows limits only if the sidecar is its gateway.
  const addresses = findOwnAddresses(files, { agent: findAgent(words), env, named }).filter(
    ({ provider, overridesEnv }) => overridesEnv || !clientLimits || provider !== 'anthropic',
  );
  const pipe = findPipe(files);
  const plan = planCommand(words, env, {
    capture,
    baseUrls: clientLimits ? 'override' : baseUrls,
    hasForwardProxy: forwardProxy,
    fileVariables: findHookDefaults(words, files),
    hasUrlInFile: addresses.some(({ file }) => file !== undefined),
    hasUnreadFile: pipe !== undefined,
    proxyProblem: findOwnProxySetting(words, files),
  });
  return { addresses, pipe, plan };
}

/** Combines all client setups. Each sees the upstreams that earlier ones have added. */
const setUpClients: ClientSetup = (request) => {
  let { upstreams } = request;
  const clients = CLIENT_SETUPS.map((setUp) => {
    const client = setUp({ ...request, upstreams });
    upstreams = client.upstreams ?? upstreams;
    return client;
  });
  return {
    upstreams,
    apply: (command, sidecar) => clients.reduce((each, { apply }) => apply(each, sidecar), command),
  };
};

/** Returns the CA files and folders that the command trusts. Returns none if capture is off. */
function findCas({ mode, runtime, java }: CommandPlan, env: NodeJS.ProcessEnv): readonly string[] {
  if (mode === 'off') return [];
  return [...findAgentCas(env), ...(runtime === 'java' && java?.kind === 'found' ? [java.file] : [])];
}

/**
 * Whether to leave a provider's base URL variables unchanged. Applies to providers that the user has not configured
 * explicitly.
 */
function keepsBaseUrl(
  { name, baseUrlVariables, isCapturedAsOther }: ProviderAddress,
  env: NodeJS.ProcessEnv,
  addresses: readonly OwnAddress[],
  keeps: RunningSidecar['keeps'],
): boolean {
  const isInFile = addresses.some(({ provider, file }) => provider === name && file !== undefined);
  if (isInFile && !baseUrlVariables.some((variable) => env[variable])) return true;
  const own = ownUpstreams(env);
  const url = own.kind === 'found' ? own.urls.get(name) : undefined;
  return url !== undefined && !isCapturedAsOther && keeps(url);
}

function joinRemarks(...all: readonly Remarks[]): Remarks {
  return { notes: all.flatMap(({ notes }) => notes), warnings: all.flatMap(({ warnings }) => warnings) };
}

function describeAddresses(
  addresses: readonly OwnAddress[],
  pipe: string | undefined,
  { mode, reaches }: CommandCapture,
  isJoined: boolean,
): Remarks {
  const isCaptured = ({ url }: OwnAddress): boolean => url !== undefined && mode === 'all' && reaches(url);
  const unreached = isJoined
    ? 'for which the joined sidecar may have no upstream'
    : 'which is not captured for every program';
  const cause =
    mode === 'all' ? unreached : 'and only --capture all captures every program regardless of that variable';
  const ofPipe = `${pipe} is a named pipe, so base URLs in it cannot be detected or captured: export those variables instead`;
  return {
    notes: addresses
      .filter(isCaptured)
      .map(
        ({ variable, file = 'the environment', url }) =>
          `${file} sets ${variable}, so calls to ${url?.host} are captured too`,
      ),
    warnings: [
      ...addresses.filter((each) => !isCaptured(each)).map((each) => describeUncaptured(each, cause)),
      ...(pipe === undefined ? [] : [ofPipe]),
    ],
  };
}
