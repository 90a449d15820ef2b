// Finds out whether typing the name of an installed agent starts it under the always-on policies.

import { realpathSync } from 'node:fs';
import { basename } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { CLIENTS, OPENCLAW } from '../../../lib/agent-env/clients.ts';
import { ALWAYS_ON, findAlwaysOnPolicies, isInAlwaysOnRun, withoutWrappers } from '../../always-on/config.ts';
import { findLoginShell, toSourceCommand } from '../../always-on/shell-scripts.ts';
import { findExecutable } from '../../command/local-files.ts';
import type { LaptopCheck } from './laptop.ts';
import { readBypassingAliases } from './shell-aliases.ts';

/** `cause` is why the agent is not governed, if it is not. `fix` is set if the user probably expects it to be. */
type TypedAgent = {
  readonly name: string;
  readonly cause?: string;
  readonly fix?: string;
  /** Whether the cause is this terminal's PATH. */
  readonly lacksWrapper?: true;
};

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

/** Lists the installed agents by name. */
export function findTypedAgents(env: NodeJS.ProcessEnv): readonly TypedAgent[] {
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
  if (isInAlwaysOnRun(env)) return {};
  if (findAlwaysOnPolicies(env) === undefined)
    return { cause: 'always-on is off: to turn it on, run flyball always-on on' };
  if (env[ALWAYS_ON.env] === 'false') return { cause: `${ALWAYS_ON.env} is false` };
  if (aliasFile !== undefined)
    return {
      cause: `an alias or function in ${aliasFile} skips the wrapper in PATH`,
      fix: 'in that definition, put "flyball run --" before the program',
    };
  const program = findExecutable(name, env.PATH) ?? '';
  if (basename(attempt(() => realpathSync(program)) ?? '') === 'agent-wrapper') return {};
  return {
    cause: `this shell finds ${program} instead of a wrapper`,
    fix: `flyball always-on on && ${toSourceCommand(findLoginShell(env))}`,
    lacksWrapper: true,
  };
}
