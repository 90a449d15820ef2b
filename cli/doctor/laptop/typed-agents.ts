// Finds out whether typing the name of an installed agent starts it under the always-on policies.

import { realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { attempt } from '../../../core/common/attempt.ts';
import { quoteForShell } from '../../../core/common/shell-quote.ts';
import { CLIENTS, OPENCLAW } from '../../../lib/agent-env/clients.ts';
import { ALWAYS_ON, findAlwaysOnPolicies, withoutWrappers } from '../../always-on/config.ts';
import { findExecutable } from '../../command/local-files.ts';
import type { LaptopCheck } from './laptop.ts';
import { readBypassingAliases } from './shell-aliases.ts';

/** `cause` is why the agent is not governed, if it is not. `fix` is set if the user probably expects it to be. */
type TypedAgent = { readonly name: string; readonly cause?: string; readonly fix?: string };

// The path is relative to the bundle, dist/bundle/.
const USER_FILES = fileURLToPath(new URL('../../deploy/user', import.meta.url));

/** Reports the agents that escape the always-on policies. */
export const TYPED_AGENT_CHECK: LaptopCheck = {
  name: 'agent-not-wrapped',
  severity: 'risk',
  find: ({ env }) =>
    findTypedAgents(env).flatMap(({ name, cause, fix }) =>
      fix === undefined
        ? []
        : { where: name, problem: `typing its name is not governed, because ${cause}`, fix },
    ),
};

/** Returns a line for each installed agent that the check does not report. */
export function describeTypedAgents(env: NodeJS.ProcessEnv): string {
  return findTypedAgents(env)
    .filter(({ fix }) => fix === undefined)
    .map(({ name, cause }) => `typing ${name} is ${cause ? `not governed, because ${cause}` : 'governed'}\n`)
    .join('');
}

function findTypedAgents(env: NodeJS.ProcessEnv): readonly TypedAgent[] {
  const aliases = readBypassingAliases(env);
  return CLIENTS.flatMap(({ commands }) => commands.slice(0, 1))
    .filter((name) => aliases.has(name) || findExecutable(name, withoutWrappers(env.PATH ?? '')))
    .sort()
    .map((name) => ({ name, ...findCause(name, aliases.get(name), env) }));
}

function findCause(
  name: string,
  aliasFile: string | undefined,
  env: NodeJS.ProcessEnv,
): Omit<TypedAgent, 'name'> {
  if (OPENCLAW.commands.includes(name))
    return { cause: 'its gateway makes the calls: see docs/guides/openclaw.md#openclaw-as-a-service' };
  const isOff = env[ALWAYS_ON.env] === 'false';
  // A run sets both variables for its command, whose children it governs.
  if (isOff && env.FLYBALL_URL) return {};
  if (findAlwaysOnPolicies(env) === undefined)
    return { cause: 'there are no always-on policies: see docs/guides/always-on.md#turn-it-on' };
  if (isOff) return { cause: `${ALWAYS_ON.env} is false` };
  if (aliasFile !== undefined)
    return {
      cause: `an alias or function in ${aliasFile} skips the wrapper in PATH`,
      fix: 'in that definition, put "flyball run --" before the program',
    };
  const program = findExecutable(name, env.PATH) ?? '';
  if (basename(attempt(() => realpathSync(program)) ?? '') === 'agent-wrapper') return {};
  const pathOf = (file: string): string => quoteForShell(join(USER_FILES, file));
  return {
    cause: `this shell finds ${program} instead of a wrapper`,
    fix: `${pathOf('startup-files')} add && source ${pathOf(env.SHELL?.endsWith('fish') ? 'agents.fish' : 'agents.sh')}`,
  };
}
