// Prepares the command of `flyball run`: first what its sidecar must know, and then its words and environment.

import type { BaseUrlMode, NamedUpstreams, ProviderAddress } from '../../lib/agent-env/base-urls.ts';
import type { CommandCapture } from '../capture/capture-command.ts';
import { type CapturePlan, planCapture } from '../capture/capture-plan.ts';
import { type CaptureMode, findAgentCas } from '../capture/capture-setting.ts';
import type { Terminal } from '../command/command.ts';
import {
  governedEnvironment,
  grpcEnvironment,
  ownUpstreams,
  withForwardProxy,
} from '../serve/environment.ts';
import { claudeCode } from './clients/claude-code.ts';
import type { ClientSetup, RunningSidecar, StartedCommand } from './clients/client-setup.ts';
import { codex } from './clients/codex.ts';
import { liteLlm } from './clients/gemini-api-base.ts';
import { geminiCli } from './clients/gemini-cli.ts';
import type { CommandGovernor } from './command-governor.ts';
import {
  describeUncaptured,
  findOwnAddresses,
  type OwnAddress,
  servicesOf,
  withOwnAddresses,
} from './own-addresses.ts';

/** In order: Gemini CLI removes a variable that LiteLLM's setup reads. */
const CLIENT_SETUPS: readonly ClientSetup[] = [codex, liteLlm, geminiCli, claudeCode];

/** Under `--capture off` these providers keep their base URLs, unless the user names them. */
const ONLY_WITH_CAPTURE: ReadonlySet<string> = new Set(['aws-anthropic', 'azure-anthropic']);

type SetupSettings = {
  readonly upstreams: NamedUpstreams | undefined;
  readonly podCas: string | undefined;
  readonly capture: CaptureMode | undefined;
  readonly baseUrls: BaseUrlMode | undefined;
  readonly join: URL | undefined;
  readonly forwardProxy: boolean;
  readonly clientLimits: boolean;
};

type Governor = Extract<CommandGovernor, { kind: 'found' }>;

export type CommandSetup = {
  readonly plan: CapturePlan;
  /** A sidecar that captures connects in the agent's place, so it must know the agent's further hosts and its CAs. */
  readonly settings: Pick<SetupSettings, 'upstreams' | 'podCas'>;
  /** The command as it is started, and one sentence for each of its base URLs that is not governed. */
  finish(
    governor: Governor,
    capture: CommandCapture,
  ): StartedCommand & { readonly warnings: readonly string[] };
};

/** Reads the command's files and program. Nothing is started or written. */
export function setUpCommand(
  words: readonly string[],
  settings: SetupSettings,
  terminal: Terminal,
): CommandSetup {
  const { env } = terminal;
  const { upstreams: named, clientLimits } = settings;
  const isJoined = settings.join !== undefined;
  const addresses = findOwnAddresses(words, env, named);
  const plan = planCapture(words, env, {
    capture: settings.capture,
    // Claude Code shows limits only behind a gateway.
    baseUrls: clientLimits ? 'override' : settings.baseUrls,
    hasUrlInFile: addresses.some(({ file }) => file !== undefined),
    canProxy: !(isJoined && settings.forwardProxy),
  });
  const isCaptured = plan.mode !== 'off';
  let upstreams = named;
  const clients = CLIENT_SETUPS.map((setUp) => {
    const client = setUp({ words, terminal, upstreams, isJoined, isCaptured, clientLimits });
    upstreams = client.upstreams ?? upstreams;
    return client;
  });
  const ofJava = plan.runtime === 'java' && plan.java?.kind === 'found' ? plan.java.file : [];
  const cas = [settings.podCas ?? [], isCaptured ? findAgentCas(env) : [], ofJava].flat();
  return {
    plan,
    settings: {
      upstreams:
        isCaptured && !isJoined
          ? withOwnAddresses(upstreams, [...addresses, ...servicesOf(plan.agent)])
          : upstreams,
      podCas: cas.join(':') || undefined,
    },
    finish: (governor, capture) => {
      const sidecar = {
        url: governor.url,
        capture: capture.mode,
        keeps: (url: URL) => plan.keepsBaseUrls && capture.reaches(url),
      };
      const overridden = governor.providers.filter(
        (provider) =>
          named?.has(provider.name) || !isLeftAlone(provider, { env, addresses, isCaptured }, sidecar),
      );
      const governed = {
        ...withForwardProxy(governedEnvironment(env, governor.url, overridden, named), governor.proxy),
        ...grpcEnvironment(governor.grpcTarget),
        ...capture.variables,
      };
      const command = clients.reduce((each, { apply }) => apply(each, sidecar), {
        words,
        env: governed,
      } as StartedCommand);
      // A variable that is set takes precedence over a file.
      const inUse = addresses.filter(({ variable }) => command.env[variable] === env[variable]);
      return { ...command, warnings: describeUncaptured(inUse, capture.reaches, isJoined) };
    },
  };
}

/** Whether the base URL variables of a provider that the user has not named stay as they are. */
function isLeftAlone(
  { name, baseUrlVariables, isCapturedAsOther }: ProviderAddress,
  {
    env,
    addresses,
    isCaptured,
  }: {
    readonly env: NodeJS.ProcessEnv;
    readonly addresses: readonly OwnAddress[];
    readonly isCaptured: boolean;
  },
  sidecar: RunningSidecar,
): boolean {
  if (!isCaptured && ONLY_WITH_CAPTURE.has(name)) return true;
  const isInFile = addresses.some(({ provider, file }) => provider === name && file !== undefined);
  if (isInFile && !baseUrlVariables.some((variable) => env[variable])) return true;
  const own = ownUpstreams(env);
  const url = own.kind === 'found' ? own.urls.get(name) : undefined;
  return url !== undefined && !isCapturedAsOther && sidecar.keeps(url);
}
