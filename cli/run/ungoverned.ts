// The hint for a command that ended without any governed call.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { UsageRow } from '../../sidecar/records/usage-totals.ts';
import type { NamedUpstreams } from '../../wire/base-urls.ts';
import { standardProviders } from '../../wire/base-urls.ts';
import { setupHintOf } from '../../wire/clients.ts';
import { findBedrockFix } from '../serve/environment.ts';

const VARIABLES = standardProviders(PROVIDERS).flatMap(({ baseUrlVariables }) =>
  baseUrlVariables.slice(0, 1),
);

/** Variables that give an AWS SDK a region or credentials. */
const AWS_VARIABLE =
  /^AWS_(?:(?:DEFAULT_)?REGION|PROFILE|ACCESS_KEY_ID|ROLE_ARN|CONFIG_FILE|SHARED_CREDENTIALS_FILE|CONTAINER_CREDENTIALS_\w+)$/;

/** What `flyball run` was given. */
type EndedCommand = {
  readonly words: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly upstreams: NamedUpstreams | undefined;
  readonly isJoined: boolean;
};

/** Says how to point the agent at the sidecar; '' if any call arrived. */
export function describeUngoverned(command: EndedCommand, usage: readonly UsageRow[]): string {
  // A wrong path and a WebSocket are denied before an upstream is known, so they do not count.
  if (usage.some(({ admitted, upstream }) => admitted > 0 || upstream !== 'unknown')) return '';
  const { words, env, upstreams, isJoined } = command;
  const fix = mayCallAws(env) ? findBedrockFix(env, upstreams, isJoined) : undefined;
  const ofBedrock = fix === undefined ? '' : `flyball: if it makes calls to Amazon Bedrock, ${fix}\n`;
  return `flyball: nothing was governed: ${setupHintOf(words) ?? usualLead()}\n${ofBedrock}`;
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
