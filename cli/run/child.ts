// Runs the governed command. Its descriptors, signals and exit status are passed through unchanged.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import type { Readable, Writable } from 'node:stream';
import { getSystemErrorMap } from 'node:util';
import { EXIT } from '../command/command.ts';
import { whileSharingStderr } from '../terminal/shared-output.ts';
import { INHERITED_VARIABLE, inheritedStdio, withIgnoredSignals } from './process/inherited.ts';
import { raiseAtExit } from './process/signal-exit.ts';
import { SignalRelay } from './process/signal-relay.ts';

/** How the command ended. */
export type ChildEnd =
  | { readonly kind: 'exited'; readonly code: number }
  | { readonly kind: 'killed'; readonly signal: NodeJS.Signals }
  /** The command could not be started. `problem` is one sentence. */
  | { readonly kind: 'not-started'; readonly code: number; readonly problem: string };

/** Time allowed for draining the command's output after it exits. */
const LAST_OUTPUT_MS = 1_000;

type ChildOptions = {
  /** Takes over the command's input and output. Without it, the command shares the terminal. */
  readonly attach?: (input: Writable, output: Readable) => void;
  readonly onStart?: ((pid: number) => void) | undefined;
};

/** Starts the command and waits for it to exit. If a signal kills it, this process ends with the same signal. */
export function runChild(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
  options: ChildOptions = {},
): Promise<ChildEnd> {
  return whileSharingStderr(() => spawnAndWait(command, env, options));
}

async function spawnAndWait(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
  { attach, onStart }: ChildOptions,
): Promise<ChildEnd> {
  const [file = '', ...args] = withIgnoredSignals(command, env);
  const stream = attach ? 'pipe' : 'inherit';
  const relay = new SignalRelay();
  try {
    // spawn() throws some errors synchronously and emits others.
    const child = spawn(file, args, {
      env: { ...env, [INHERITED_VARIABLE]: undefined },
      stdio: [stream, stream, 'inherit', ...inheritedStdio()],
    });
    relay.attach(child);
    const { pid, stdin, stdout } = child;
    if (pid !== undefined) onStart?.(pid);
    if (stdin && stdout) {
      attach?.(stdin, stdout);
      child.once('exit', () => closeWhenRead(stdout));
    }
    const [code, signal] = await once(child, 'exit');
    if (signal === null) return { kind: 'exited', code };
    const end = { kind: 'killed', signal } as const;
    raiseAtExit(signal, exitCodeOf(end));
    return end;
  } catch (error) {
    return notStarted(file, error as NodeJS.ErrnoException); // Errors of node:child_process carry a code.
  } finally {
    relay.close();
  }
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
