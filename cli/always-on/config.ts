// The files of the always-on recipe (docs/guides/always-on.md#turn-it-on), and the setting that ignores them.

import { existsSync, lstatSync, realpathSync } from 'node:fs';
import { basename, delimiter, dirname, isAbsolute, join, resolve } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import { isPolicyFileName } from '../policy/policy-file-name.ts';

export const ALWAYS_ON = {
  env: 'FLYBALL_ALWAYS_ON',
  parser: boolean(),
  default: 'true',
  doc:
    'Whether the always-on policies in ~/.config/flyball/policies apply to every run and to flyball serve ' +
    '--shared-state. If false, typing a command such as claude starts the agent without Flyball. `flyball ' +
    'always-on off` also turns the policies off. See docs/guides/always-on.md#turn-it-on.',
} as const;

/** Relative to the home folder. The files in deploy/user/ name it too, and cannot read XDG_CONFIG_HOME. */
const CONFIG_FOLDER = '.config/flyball';

/** The path of the user's always-on policies, whether or not they exist. Undefined without a home folder. */
export function alwaysOnPath({ HOME = '' }: NodeJS.ProcessEnv): string | undefined {
  return isAbsolute(HOME) ? join(HOME, CONFIG_FOLDER, 'policies') : undefined;
}

/** The path of the file whose presence turns off the policies in `folder`. deploy/user/agent-wrapper checks it too. */
export function offMarkerOf(folder: string): string {
  return join(dirname(folder), 'off');
}

/**
 * Returns the path of the user's always-on policies, or undefined if there are none or they are turned off. A dangling
 * link counts, so that it is reported instead of lifting the limits.
 */
export function findAlwaysOnPolicies(env: NodeJS.ProcessEnv): string | undefined {
  const path = alwaysOnPath(env);
  if (path === undefined || attempt(() => lstatSync(path)) === undefined) return undefined;
  return isTurnedOff(env) ? undefined : path;
}

/** Whether `flyball always-on off` has turned off the user's always-on policies. */
export function isTurnedOff(env: NodeJS.ProcessEnv): boolean {
  const path = alwaysOnPath(env);
  return path !== undefined && existsSync(offMarkerOf(path));
}

/** Whether this process descends from the command of an always-on run, which gets both variables. */
export function isInAlwaysOnRun(env: NodeJS.ProcessEnv): boolean {
  return env[ALWAYS_ON.env] === 'false' && Boolean(env.FLYBALL_URL);
}

/** Returns the policy paths that are neither `folder` nor one of its policy files. */
export function withoutFolder(paths: readonly string[], folder: string | undefined): readonly string[] {
  if (folder === undefined) return paths;
  const real = (path: string): string => attempt(() => realpathSync(path)) ?? resolve(path);
  const isPolicyFile = (path: string): boolean => isPolicyFileName(basename(path)) && existsSync(path);
  return paths.filter((path) => real(isPolicyFile(path) ? dirname(path) : path) !== real(folder));
}

/** Returns PATH without the wrappers of deploy/user/agents.sh, each of which would start another run. */
export function withoutWrappers(path: string): string {
  return path
    .split(delimiter)
    .filter((folder) => !join(folder, '.').endsWith(`/${CONFIG_FOLDER}/bin`))
    .join(delimiter);
}

/** Whether typing an agent's name starts it under `flyball run`. */
export function hasWrappers({ PATH = '' }: NodeJS.ProcessEnv): boolean {
  return withoutWrappers(PATH) !== PATH;
}
