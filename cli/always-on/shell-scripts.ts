// The scripts in deploy/user/ that put the wrappers into the PATH of a shell.

import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { toShellWord } from '../command/shell-word.ts';

const POSIX = { agents: 'agents.sh', serviceUrls: 'flyball.conf' };
const SCRIPTS = { bash: POSIX, zsh: POSIX, fish: { agents: 'agents.fish', serviceUrls: 'base-urls.fish' } };

export type Shell = keyof typeof SCRIPTS;

export function isShell(name: string): name is Shell {
  return Object.hasOwn(SCRIPTS, name);
}

/** Returns the user's login shell, if it is a supported one. */
export function findLoginShell({ SHELL = '' }: NodeJS.ProcessEnv): Shell | undefined {
  const name = basename(SHELL);
  return isShell(name) ? name : undefined;
}

/** Returns the path of the shell's script. With `hasServiceUrls`, it also points the SDKs at the user service. */
export function scriptOf(shell: Shell, hasServiceUrls = false): string {
  const name = SCRIPTS[shell][hasServiceUrls ? 'serviceUrls' : 'agents'];
  // The path is relative to the bundle, dist/bundle/, and equally to this file.
  return fileURLToPath(new URL(`../../deploy/user/${name}`, import.meta.url));
}

/** Returns the command that sets up an open terminal. */
export function toSourceCommand(shell: Shell = 'bash', hasServiceUrls = false): string {
  return `source ${toShellWord(scriptOf(shell, hasServiceUrls))}`;
}
