// Runs a gateway's program and its children as a process group that can be frozen, killed and measured.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { suspend } from '../../e2e/suspend.ts';

export type Command = {
  /** The name in its log file and in messages; unique within its gateway. */
  readonly name: string;
  readonly program: string;
  readonly words: readonly string[];
  /**
   * The program's environment, in addition to PATH and HOME. Nothing else is inherited, so it sees none of the user's
   * keys or proxies.
   */
  readonly env?: Readonly<Record<string, string>>;
  /** The program is ready when this loopback port accepts connections and `readyPath`, if set, returns 200. */
  readonly port: number;
  readonly readyPath?: string;
};

export type Program = {
  freeze(): void;
  resume(): void;
  /** Sends SIGKILL. Resolves when the program has exited. */
  kill(): Promise<void>;
  /** Resident memory, summed over its processes. */
  memoryBytes(): number;
};

const START_MS = 180_000;
const POLL_MS = 50;

const groups = new Set<number>();
process.once('exit', () => {
  for (const group of groups) signal(group, 'SIGKILL');
});

/**
 * Starts a program in `folder`, logging to NAME.log there, and resolves when it is ready.
 *
 * @throws If the program fails to start. The message includes the end of its log.
 */
export async function startProgram(command: Command, folder: string): Promise<Program> {
  const log = join(folder, `${command.name}.log`);
  const output = openSync(log, 'a');
  const child = spawn(command.program, command.words, {
    cwd: folder,
    env: { PATH: process.env.PATH, HOME: folder, ...command.env },
    stdio: ['ignore', output, output],
    detached: true,
  });
  closeSync(output);
  await once(child, 'spawn');
  const group = Number(child.pid);
  groups.add(group);
  const exited = once(child, 'exit');
  const kill = async (): Promise<void> => {
    if (groups.delete(group)) signal(group, 'SIGKILL');
    await exited;
  };
  const deadlineMs = performance.now() + START_MS;
  while (!(await isReady(command))) {
    const hasEnded = child.exitCode !== null || child.signalCode !== null;
    if (hasEnded || performance.now() > deadlineMs) {
      await kill();
      const what = hasEnded ? 'ended before it was ready' : `was not ready after ${START_MS / 1_000} s`;
      throw new Error(`${command.name} ${what}: ${readFileSync(log, 'utf8').trim().slice(-300)}`);
    }
    await pause(POLL_MS);
  }
  return {
    freeze: () => suspend(...listProcesses(group)),
    resume: () => signal(group, 'SIGCONT'),
    kill,
    memoryBytes: () => residentBytes(group),
  };
}

/**
 * Returns the output of a program.
 *
 * @throws Error with the message `whenMissing` if the program cannot be run.
 */
export function outputOf(program: string, words: readonly string[], whenMissing: string): string {
  try {
    return execFileSync(program, words, { encoding: 'utf8', stdio: 'pipe', timeout: START_MS }).trim();
  } catch (cause) {
    throw new Error(whenMissing, { cause });
  }
}

async function isReady({ port, readyPath }: Command): Promise<boolean> {
  try {
    if (readyPath !== undefined) {
      const response = await fetch(`http://127.0.0.1:${port}${readyPath}`, {
        signal: AbortSignal.timeout(5_000),
      });
      await response.arrayBuffer();
      return response.ok;
    }
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    socket.destroy();
    return true;
  } catch {
    return false;
  }
}

function signal(group: number, name: NodeJS.Signals): void {
  try {
    process.kill(-group, name);
  } catch {
    // The process has already exited.
  }
}

function listProcesses(group: number): number[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.filter((pid) => Number(/^NSpgid:\s+(\d+)/m.exec(readStatus(pid))?.[1]) === group);
}

function residentBytes(group: number): number {
  const bytesOf = (pid: number): number => 1_024 * Number(/^VmRSS:\s+(\d+)/m.exec(readStatus(pid))?.[1] ?? 0);
  return listProcesses(group).reduce((bytes, pid) => bytes + bytesOf(pid), 0);
}

/** Reads the /proc status of a process, or returns an empty string if the process has just exited. */
function readStatus(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/status`, 'utf8');
  } catch {
    return '';
  }
}
