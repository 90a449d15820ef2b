// Where the flyballs of one user keep what outlives them, when they are told no other place.

import { isAbsolute, join } from 'node:path';

/** Stands for no place in `--state`. A directory of that name is `./none`. */
export const NO_STATE = 'none';

/**
 * `$XDG_STATE_HOME/flyball`, or `~/.local/state/flyball` (XDG Base Directory Specification); undefined where neither
 * variable names a place.
 */
export function userStateFolder(env: NodeJS.ProcessEnv): string | undefined {
  const { XDG_STATE_HOME: state = '', HOME: home = '' } = env;
  if (isAbsolute(state)) return join(state, 'flyball');
  return isAbsolute(home) ? join(home, '.local', 'state', 'flyball') : undefined;
}
