// Runs a command to its end, and measures it.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { attempt } from '../core/common/attempt.ts';
import { familyBytes, residentBytes } from './pinned-process.ts';

export type TimedCommand = {
  /** The CPU time of all its threads and child processes. */
  readonly cpuMs: number;
  /** The peak resident bytes of its processes, as of the last poll. */
  readonly peakBytes: number;
  readonly output: string;
};

const POLL_MS = 20;
/** Bash reports CPU time in milliseconds, and /proc only in hundredths of a second. The report goes to descriptor 3. */
const SCRIPT = 'TIMEFORMAT="%U %S"; { time "$@" 2>&4; } 4>&2 2>&3';

/** Runs the command in the folder `env.HOME`. Rejects unless it exits with 0. */
export async function timeCommand(words: readonly string[], env: NodeJS.ProcessEnv): Promise<TimedCommand> {
  const shell = spawn('bash', ['-c', SCRIPT, 'bash', ...words], {
    cwd: env.HOME,
    env,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  const { pid = 0 } = shell;
  let peakBytes = 0;
  const poll = setInterval(() => {
    // A process may exit while it is read.
    const bytes = attempt(() => familyBytes(pid, 'VmHWM') - residentBytes(pid));
    peakBytes = Math.max(peakBytes, bytes ?? 0);
  }, POLL_MS);
  const [[code], output = '', errors, times = ''] = await Promise.all([
    once(shell, 'exit').finally(() => clearInterval(poll)),
    ...shell.stdio.filter((stream) => stream instanceof Readable).map(text),
  ]);
  if (code !== 0) throw new Error(`${words.join(' ')} exited with ${code}: ${errors}`);
  const cpuMs = times.split(' ').reduce((sum, seconds) => sum + 1_000 * Number(seconds), 0);
  return { cpuMs, peakBytes, output };
}
