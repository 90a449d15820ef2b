// The hint at the end of a run in which no call was governed.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isUsed, type NamedUpstreams, standardProviders } from '../../../lib/agent-env/base-urls.ts';
import { setupHintOf } from '../../../lib/agent-env/clients.ts';
import { ACCOUNT_NOT_ALLOWED } from '../../../lib/runtime/sockets/local-peer.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import type { CaptureMode } from '../../capture/capture-setting.ts';
import { findBedrockFix } from '../../local-sidecar/environment.ts';
import { countGovernedCalls } from './coverage.ts';

const VARIABLES = standardProviders(PROVIDERS).flatMap(({ baseUrlVariables }) =>
  baseUrlVariables.slice(0, 1),
);

const OLLAMA_HINTS = {
  off: 'flyball: if the command calls Ollama, set OLLAMA_HOST=127.0.0.1:11434 (for LiteLLM, OLLAMA_API_BASE=http://127.0.0.1:11434)\n',
  on: 'flyball: if a native program calls Ollama, set OLLAMA_HOST=127.0.0.1:11434\n',
} as const;

const CAPTURE_LEADS = {
  hooks:
    'native programs require --capture all, and hosts not listed in docs/explanation/capture.md#captured-hosts-and-certificates require --upstream NAME=API+URL',
  all: 'if the command calls a host not listed in docs/explanation/capture.md#captured-hosts-and-certificates, add that host with --upstream NAME=API+URL',
} as const;

/** Variables that give an AWS SDK a region or credentials. */
const AWS_VARIABLE =
  /^AWS_(?:(?:DEFAULT_)?REGION|PROFILE|ACCESS_KEY_ID|ROLE_ARN|CONFIG_FILE|SHARED_CREDENTIALS_FILE|CONTAINER_CREDENTIALS_\w+)$/;

/** The inputs of `flyball run`. */
type EndedCommand = {
  readonly words: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly upstreams: NamedUpstreams | undefined;
  readonly isJoined: boolean;
  readonly capture: CaptureMode;
};

/** Returns a hint on how to point the agent at the sidecar; '' if any call arrived. */
export function describeUngoverned(command: EndedCommand, usage: readonly UsageRow[]): string {
  // A call of another account is denied before its upstream is known, but it did find the sidecar.
  const isOtherAccount = usage.some(({ lastRefusal }) => lastRefusal?.reason === ACCOUNT_NOT_ALLOWED);
  if (countGovernedCalls(usage) > 0 || isOtherAccount) return '';
  const { words, env, upstreams, isJoined, capture } = command;
  const fix = mayCallAws(env) ? findBedrockFix(env, upstreams, isJoined) : undefined;
  const ofBedrock = fix === undefined ? '' : `flyball: if the command calls Amazon Bedrock, ${fix}\n`;
  // With `--capture all`, agents do not need a base URL.
  const lead = capture === 'all' ? undefined : setupHintOf(words);
  const ofOllama =
    lead === undefined && isOllamaLeftOut(command) ? OLLAMA_HINTS[capture === 'off' ? 'off' : 'on'] : '';
  return `flyball: no calls were governed: ${lead ?? (capture === 'off' ? usualLead() : CAPTURE_LEADS[capture])}\n${ofOllama}${ofBedrock}`;
}

/**
 * Whether Ollama clients still use their default address instead of the sidecar. The case in which an Ollama variable
 * is set has a separate warning.
 */
function isOllamaLeftOut({ env, upstreams }: EndedCommand): boolean {
  return PROVIDERS.some(
    (provider) => provider.name === 'ollama' && !isUsed(provider, env) && !upstreams?.has('ollama'),
  );
}

function mayCallAws(env: NodeJS.ProcessEnv): boolean {
  if (Object.keys(env).some((name) => env[name] && AWS_VARIABLE.test(name))) return true;
  return env.HOME !== undefined && existsSync(join(env.HOME, '.aws'));
}

/** Builds the default hint lazily, because loading the locale data takes 50 ms and some memory. */
function usualLead(): string {
  const names = new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(VARIABLES);
  return `the agent must read its base URL from ${names}`;
}
