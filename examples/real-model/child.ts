// Starts the demo's child processes and ensures that they exit with it.

import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { findFreePort } from '../processes/free-port.ts';

const POLL_MS = 50;
const START_TIMEOUT_MS = 120_000;

/** A program with its arguments and its complete environment. */
export type Command = {
  readonly file: string;
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly cwd?: string;
};

/** How a program ended. If it failed to start, `code` is null and `stderr` has the cause. */
export type Ended = { readonly code: number | null; readonly stderr: string };

/** A server that this process started. */
export type Server = {
  readonly url: string;
  /** Stops the server, and resolves when it has exited. */
  stop(): Promise<void>;
};

/** Runs a program to completion, streaming its standard output to `onOutput`. */
export function runToEnd(command: Command, onOutput?: (text: string) => void): Promise<Ended> {
  return start(command, onOutput).ended;
}

/**
 * Starts a server on a free loopback port, and waits until `readyPath` responds.
 *
 * @throws If the server does not become ready.
 */
export async function startServer(commandFor: (port: number) => Command, readyPath: string): Promise<Server> {
  const port = await findFreePort();
  const url = `http://127.0.0.1:${port}`;
  const command = commandFor(port);
  const { child, ended } = start(command);
  const stop = async (): Promise<void> => {
    child.kill();
    await ended;
  };
  const deadline = AbortSignal.timeout(START_TIMEOUT_MS);
  while (!deadline.aborted) {
    const end = await Promise.race([ended, delay(POLL_MS)]);
    if (end !== undefined) throw new Error(`${command.file} did not start: ${lastLine(end.stderr)}`);
    const response = await fetch(url + readyPath, { signal: deadline }).catch(() => undefined);
    if (response?.ok) return { url, stop };
  }
  await stop();
  throw new Error(`${command.file} did not answer within ${START_TIMEOUT_MS / 1000} s`);
}

/** The last line with text, where programs put the cause of a failure. */
export function lastLine(text: string): string {
  return text.trim().split('\n').at(-1)?.trim() ?? '';
}

function start(
  { file, args, env, cwd }: Command,
  onOutput: (text: string) => void = () => undefined,
): { readonly child: ChildProcess; readonly ended: Promise<Ended> } {
  const child = spawn(file, args, { env, cwd, stdio: ['ignore', 'pipe', 'pipe'] });
  const kill = (): void => void child.kill();
  process.once('exit', kill);
  let stderr = '';
  child.stdout.setEncoding('utf8').on('data', onOutput);
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
  });
  const ended = new Promise<Ended>((resolve) => {
    child.once('error', (error) => resolve({ code: null, stderr: error.message }));
    child.once('close', (code) => resolve({ code, stderr }));
  }).finally(() => process.off('exit', kill));
  return { child, ended };
}
