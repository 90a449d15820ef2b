// The default state folder, in which a user's Flyball processes persist state across restarts.

import { accessSync, constants } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { Problem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { listKnownFolders } from '../../sidecar/state/known-folders.ts';
import { NO_STATE, type StateSettings, toStatePlace } from '../../sidecar/state/open-state.ts';

/** The --state flag for commands that read the state saved by `run` or `serve`. */
export const SAVED_STATE = {
  flag: '--state',
  env: 'FLYBALL_STATE',
  parser: string('DIR'),
  doc: 'Show only this state folder. Defaults to your own state folder and all your running processes.',
} as const;

/**
 * Validates the state folder. An explicitly `given` folder must exist, but the default folder may be missing. `folder`
 * is '' if there is neither a given nor a default folder. `fix` is the hint shown for `--state none`.
 *
 * @throws Problem (INVALID) if the folder is unusable.
 */
export function checkSavedFolder(folder: string, given: string | undefined, fix: string): void {
  checkHasState(given, fix);
  if (folder === '') throw new Problem('INVALID', 'neither HOME nor XDG_STATE_HOME is set: pass --state DIR');
  try {
    // Without this check, an inaccessible folder would look empty and usage would be reported as zero.
    accessSync(`${folder}/.`, constants.X_OK);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT' && code !== 'ENOTDIR')
      throw new Problem('INVALID', `failed to read ${folder} (${code}): check its permissions`, error);
    if (given !== undefined)
      throw new Problem('INVALID', `${given} ${code === 'ENOENT' ? 'does not exist' : 'is not a folder'}`);
  }
}

/**
 * Checks that the state folder is not disabled. Used by commands that read or change saved state.
 *
 * @throws Problem (INVALID) if `--state` is `none`.
 */
export function checkHasState(state: string | undefined, fix: string): void {
  if (state !== NO_STATE) return;
  const cause = 'nothing is saved with --state none or FLYBALL_STATE=none';
  throw new Problem('INVALID', `${cause}: ${fix}. For a folder named none, use --state ./none`);
}

/**
 * Returns `$XDG_STATE_HOME/flyball` or `~/.local/state/flyball` (XDG Base Directory Specification), or undefined if
 * neither XDG_STATE_HOME nor HOME is an absolute path.
 */
export function userStateFolder(env: NodeJS.ProcessEnv): string | undefined {
  const { XDG_STATE_HOME: state = '', HOME: home = '' } = env;
  if (isAbsolute(state)) return join(state, 'flyball');
  return isAbsolute(home) ? join(home, '.local', 'state', 'flyball') : undefined;
}

/** Returns the state folder of a run with these settings, or undefined if it has none. */
export function stateFolderOf({
  settings,
  env,
}: {
  readonly settings: StateSettings;
  readonly env: NodeJS.ProcessEnv;
}): string | undefined {
  return toStatePlace(settings, userStateFolder(env)).folder;
}

/** Returns the user's state folder, and then every folder that the user's processes have named with `--state`. */
export function knownFolders(env: NodeJS.ProcessEnv): string[] {
  return listKnownFolders(userStateFolder(env));
}
