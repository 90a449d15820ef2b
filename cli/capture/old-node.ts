// Finds out whether the Node of a command is older than 18.18. Such a Node exits if NODE_OPTIONS has `--import`.

import { execFile } from 'node:child_process';
import { basename } from 'node:path';

/** A version manager may have to install Node first. */
const MAX_MS = 2_000;

/** Asks the command's first word if that is Node, and else the Node on its PATH. False if there is none. */
export function hasOldNode([first = '']: readonly string[], env: NodeJS.ProcessEnv): Promise<boolean> {
  const program = /^node(?:js)?$/.test(basename(first)) ? first : 'node';
  const options = { env: { ...env, NODE_OPTIONS: '' }, timeout: MAX_MS, killSignal: 'SIGKILL' } as const;
  return new Promise<boolean>((resolve) => {
    execFile(program, ['--version'], options, (_, printed) => {
      const [major = Number.NaN, minor = 0] = /^v(\d+)\.(\d+)/.exec(printed)?.slice(1).map(Number) ?? [];
      resolve(major < 18 || (major === 18 && minor < 18));
    }).stdin?.end();
  }).catch(() => false);
}
