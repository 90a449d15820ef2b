// Runs the governed command. Its output, exit code and signals are passed through unchanged.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import type { Readable, Writable } from 'node:stream';
import { getSystemErrorMap } from 'node:util';
import { EXIT } from '../command/command.ts';

/** How the command ended. */
export type ChildEnd =
  | { readonly kind: 'exited'; readonly code: number }
  | { readonly kind: 'killed'; readonly signal: NodeJS.Signals }
  /** The command could not be started. `problem` is one sentence. */
  | { readonly kind: 'not-started'; readonly code: number; readonly problem: string };

/** Signals that a user or a supervisor sends to a command. */
const FORWARDED: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'];

/** A terminal sends these signals to the whole foreground group, so the command has already received them. */
const FROM_TERMINAL: ReadonlySet<NodeJS.Signals> = new Set(['SIGINT', 'SIGQUIT']);

/** Time allowed for draining the command's output after it exits. */
const LAST_OUTPUT_MS = 1_000;

type ChildOptions = {
  /** Takes over the command's input and output. Without it, the command shares the terminal. */
  readonly attach?: (input: Writable, output: Readable) => void;
  readonly onStart?: ((pid: number) => void) | undefined;
};

/** Starts the command and waits for it to exit. */
export async function runChild(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
  { attach, onStart }: ChildOptions = {},
): Promise<ChildEnd> {
  const [file = '', ...args] = command;
  let child: ChildProcess | undefined;
  const forward = (signal: NodeJS.Signals): void => {
    if (process.stdin.isTTY && FROM_TERMINAL.has(signal)) return;
    child?.kill(signal);
  };
  // Listen before the command starts. Otherwise an early signal would end this process and orphan the command.
  for (const signal of FORWARDED) process.on(signal, forward);
  try {
    // spawn() throws some errors synchronously and emits others.
    child = spawn(file, args, { env, stdio: attach ? ['pipe', 'pipe', 'inherit'] : 'inherit' });
    const { pid, stdin, stdout } = child;
    if (pid !== undefined) onStart?.(pid);
    if (stdin && stdout) {
      attach?.(stdin, stdout);
      child.once('exit', () => closeWhenRead(stdout));
      killOnParentDeath(child);
    }
    const [code, signal] = await once(child, 'exit');
    return signal === null ? { kind: 'exited', code } : { kind: 'killed', signal };
  } catch (error) {
    return notStarted(file, error as NodeJS.ErrnoException); // Errors of node:child_process carry a code.
  } finally {
    for (const signal of FORWARDED) process.off(signal, forward);
  }
}

/**
 * Kills the child if this process is killed. MCP clients terminate a hanging server with SIGKILL, which cannot be
 * forwarded. Instead, a watcher shell waits for EOF on a pipe from this process, and then signals the child.
 */
function killOnParentDeath(child: ChildProcess): void {
  if (child.pid === undefined) return;
  const watcher = spawn('/bin/sh', ['-c', `read _; kill -9 ${child.pid}`], {
    env: {},
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // Keep the server running even if no shell is available.
  watcher.on('error', () => undefined);
  child.once('exit', () => watcher.kill('SIGKILL'));
}

/**
 * Closes the output stream once it has been drained. Otherwise a process that the command left behind could keep it
 * open forever.
 */
function closeWhenRead(output: Readable): void {
  const check = (): unknown => (output.readableLength === 0 ? output.destroy() : closeWhenRead(output));
  if (!output.destroyed) setTimeout(check, LAST_OUTPUT_MS).unref();
}

/** The exit code that a shell would report. */
export function exitCodeOf(end: ChildEnd): number {
  return end.kind === 'killed' ? 128 + constants.signals[end.signal] : end.code;
}

function notStarted(file: string, error: NodeJS.ErrnoException): ChildEnd {
  if (error.code === 'ENOENT' || file === '') {
    return { kind: 'not-started', code: EXIT.notFound, problem: `${file}: command not found` };
  }
  const [code = error.code, cause = 'unknown error'] = getSystemErrorMap().get(error.errno ?? 0) ?? [];
  return {
    kind: 'not-started',
    code: EXIT.notExecutable,
    problem: `failed to start ${file} (${code}): ${cause}`,
  };
}
