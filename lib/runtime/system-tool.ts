// Runs ps and lsof, which replace /proc on macOS.

import { execFile } from 'node:child_process';

const LIMITS = { timeout: 10_000, maxBuffer: 16 * 2 ** 20 };

/** Makes lsof skip name lookups and warnings, and list only the files that match every selector. */
export const LSOF_OPTIONS = '-nPwa';

/** Resolves to the output of a program in `path`. Rejects if it fails. */
export function outputOf(
  program: string,
  args: readonly string[],
  path = '/usr/sbin:/usr/bin:/bin',
): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(program, args, { ...LIMITS, env: { PATH: path } }, (error, out, err) => {
      // lsof silently exits with 1 if one of the processes has no socket.
      if (error === null || (error.code === 1 && err === '')) resolve(out);
      else reject(new Error(`${program} failed: ${err.split('\n', 1)[0] || error.code || error.signal}`));
    });
  });
}
