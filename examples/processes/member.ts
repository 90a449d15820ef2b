// Runs a server, such as a sidecar, a replica or etcd, as a child process.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

/** The path of this repository's flyball executable. */
export const FLYBALL = fileURLToPath(new URL('../../bin/flyball', import.meta.url));

export type Member = {
  readonly pid: number;
  /** The match of the `ready` pattern in the process's standard error. */
  readonly said: RegExpExecArray;
  /** Shuts the process down gracefully (SIGTERM). Resolves when it has exited. */
  stop(): Promise<void>;
  /** Kills the process (SIGKILL). Resolves when it has exited. */
  kill(): Promise<void>;
};

/** The number of trailing characters of a member's output to retain. */
const KEPT_CHARS = 10_000;

const running = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** Starts a program, and resolves once its standard error matches `ready`. The program exits with this process. */
export async function startMember(program: string, words: readonly string[], ready: RegExp): Promise<Member> {
  const child = spawn(program, words, { stdio: ['ignore', 'ignore', 'pipe'] });
  running.add(child);
  const exited = once(child, 'exit').finally(() => running.delete(child));
  const said = await new Promise<RegExpExecArray>((resolve, reject) => {
    let text = '';
    child.stderr.setEncoding('utf8').on('data', (more: string) => {
      text += more;
      const match = ready.exec(text);
      if (match !== null) resolve(match);
      text = text.slice(-KEPT_CHARS);
    });
    exited.then(() => reject(new Error(`${program} ${words[0]} ended:\n${text}`)), reject);
  });
  return {
    pid: child.pid ?? 0,
    said,
    stop: async () => {
      child.kill('SIGTERM');
      await exited;
    },
    kill: async () => {
      child.kill('SIGKILL');
      await exited;
    },
  };
}
