// The default folder for state that persists across the restarts of one user's Flyball processes.

import { isAbsolute, join } from 'node:path';

/** The value of `--state` that turns saving off. For a directory of that name, write `./none`. */
export const NO_STATE = 'none';

/**
 * `$XDG_STATE_HOME/flyball`, or `~/.local/state/flyball` (XDG Base Directory Specification). Undefined if neither
 * variable is an absolute path.
 */
export function userStateFolder(env: NodeJS.ProcessEnv): string | undefined {
  const { XDG_STATE_HOME: state = '', HOME: home = '' } = env;
  if (isAbsolute(state)) return join(state, 'flyball');
  return isAbsolute(home) ? join(home, '.local', 'state', 'flyball') : undefined;
}
