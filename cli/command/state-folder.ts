// The default folder for state that persists across the restarts of one user's Flyball processes.

import { isAbsolute, join } from 'node:path';
import { Problem } from '../../lib/runtime/problem.ts';

/** The value of `--state` that turns saving off. For a directory of that name, write `./none`. */
export const NO_STATE = 'none';

/** For commands that read or change saved state. Throws a Problem (INVALID) if their `--state` is `none`. */
export function checkHasState(state: string | undefined, fix: string): void {
  if (state !== NO_STATE) return;
  const cause = 'with --state none or FLYBALL_STATE=none nothing is saved';
  throw new Problem('INVALID', `${cause}: ${fix}. For a directory of that name, write --state ./none`);
}

/**
 * `$XDG_STATE_HOME/flyball`, or `~/.local/state/flyball` (XDG Base Directory Specification). Undefined if neither
 * variable is an absolute path.
 */
export function userStateFolder(env: NodeJS.ProcessEnv): string | undefined {
  const { XDG_STATE_HOME: state = '', HOME: home = '' } = env;
  if (isAbsolute(state)) return join(state, 'flyball');
  return isAbsolute(home) ? join(home, '.local', 'state', 'flyball') : undefined;
}
