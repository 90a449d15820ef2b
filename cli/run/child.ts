// Runs the governed command: its output is untouched, its exit code and signals pass through.

import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import type { Readable, Writable } from 'node:stream';
import { EXIT } from '../command/command.ts';

/** How the command ended. */
export type ChildEnd =
  | { readonly kind: 'exited'; readonly code: number }
  | { readonly kind: 'killed'; readonly signal: NodeJS.Signals }
  /** It could not be started; one sentence. */
  | { readonly kind: 'not-started'; readonly code: number; readonly problem: string };

/** Signals that a user or a supervisor sends to a command. */
const FORWARDED: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'];

/** Signals that a terminal sends to the whole foreground group: the command has its own already. */
const FROM_TERMINAL: ReadonlySet<NodeJS.Signals> = new Set(['SIGINT', 'SIGQUIT']);

/** Time to read what a command wrote before it ended. */
const LAST_OUTPUT_MS = 1_000;

/** Starts the command and waits for its end. The terminal is shared with it, unless `attach` takes its input and output. */
export function runChild(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
  attach?: (input: Writable, output: Readable) => void,
): Promise<ChildEnd> {
  const [file = '', ...args] = command;
  return new Promise((resolve) => {
    const forward = (signal: NodeJS.Signals): void => {
      if (process.stdin.isTTY && FROM_TERMINAL.has(signal)) return;
      child.kill(signal);
    };
    // Before the command starts: one that comes at once must not end us and leave the command behind.
    for (const signal of FORWARDED) process.on(signal, forward);
    const child = spawn(file, args, { env, stdio: attach ? ['pipe', 'pipe', 'inherit'] : 'inherit' });
    const { stdin, stdout } = child;
    if (stdin && stdout) {
      attach?.(stdin, stdout);
      child.once('exit', () => closeWhenRead(stdout));
      killWithUs(child);
    }
    const finish = (end: ChildEnd): void => {
      for (const signal of FORWARDED) process.off(signal, forward);
      resolve(end);
    };
    child.once('error', (error: NodeJS.ErrnoException) => finish(notStarted(file, error)));
    child.once('exit', (code, signal) =>
      finish(signal === null ? { kind: 'exited', code: code ?? 0 } : { kind: 'killed', signal }),
    );
  });
}

/** Clients end a server that hangs with SIGKILL, which we cannot pass on. A shell sends it when its input, which is ours, ends. */
function killWithUs(child: ChildProcess): void {
  if (child.pid === undefined) return;
  const watcher = spawn('/bin/sh', ['-c', `read _; kill -9 ${child.pid}`], {
    env: {},
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // Without a shell the server runs all the same.
  watcher.on('error', () => undefined);
  child.once('exit', () => watcher.kill('SIGKILL'));
}

/** A process that the command left behind may keep its output open for ever. */
function closeWhenRead(output: Readable): void {
  const check = (): unknown => (output.readableLength === 0 ? output.destroy() : closeWhenRead(output));
  if (!output.destroyed) setTimeout(check, LAST_OUTPUT_MS).unref();
}

/** The exit code that a shell would report. */
export function exitCodeOf(end: ChildEnd): number {
  return end.kind === 'killed' ? 128 + constants.signals[end.signal] : end.code;
}

function notStarted(file: string, error: NodeJS.ErrnoException): ChildEnd {
  if (error.code === 'ENOENT') {
    return { kind: 'not-started', code: EXIT.notFound, problem: `${file}: command not found` };
  }
  return {
    kind: 'not-started',
    code: EXIT.notExecutable,
    problem: `${file}: cannot be started (${error.code ?? 'unknown error'})`,
  };
}
