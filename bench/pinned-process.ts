// Runs a process pinned to one core, and reads the CPU time and memory of the process and its children.

import { type ChildProcessByStdio, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';

/** The system under test has a dedicated core. The load generator and the upstream share the other core. */
export const SUBJECT_CORE = 0;
export const LOAD_CORE = 1;

/** Timeouts for a process to print its address, and to exit. */
const START_MS = 10_000;
const STOP_MS = 5_000;

/** A running process. */
export type PinnedProcess = {
  readonly pid: number;
  /** The first line that the process printed, which by convention is the URL that it listens on. */
  readonly firstLine: string;
  /** Returns the CPU time of the process and its children, in microseconds. */
  cpuMicros(): number;
  /** Resident bytes of the process itself. */
  residentBytes(): number;
  /** Shuts the process down gracefully, and kills it if it does not exit in time. */
  stop(): Promise<void>;
};

type Child = ChildProcessByStdio<Writable, Readable, null>;

const running = new Set<Child>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

let isLoadPinned = false;

/** Moves this process, the load generator, off the core of the system under test. */
export function pinLoad(): void {
  if (isLoadPinned) return;
  execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', String(LOAD_CORE), String(process.pid)]);
  isLoadPinned = true;
}

/**
 * Starts a command on a core and waits for its first line.
 *
 * @throws If the command exits or times out first.
 */
export async function startPinned(
  core: number,
  command: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): Promise<PinnedProcess> {
  const child = spawn('taskset', ['-c', String(core), ...command], {
    env,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  running.add(child);
  child.once('exit', () => running.delete(child));
  const firstLine = await readFirstLine(child, command);
  const pid = child.pid ?? 0;
  return {
    pid,
    firstLine,
    cpuMicros: () => cpuMicros(pid),
    residentBytes: () => residentBytes(pid),
    stop: () => stop(child),
  };
}

/** Wraps a process so that `folder` is removed after it stops. */
export function removingAtStop(folder: string, pinned: PinnedProcess): PinnedProcess {
  return {
    ...pinned,
    stop: async () => {
      await pinned.stop();
      rmSync(folder, { recursive: true });
    },
  };
}

async function readFirstLine(child: Child, command: readonly string[]): Promise<string> {
  const failed = new AbortController();
  const fail = (): void => failed.abort();
  const timer = setTimeout(fail, START_MS);
  child.once('exit', fail).once('error', fail);
  try {
    const [line] = await once(createInterface(child.stdout), 'line', { signal: failed.signal });
    return String(line);
  } catch {
    child.kill('SIGKILL');
    throw new Error(`${command.join(' ')} did not say where it listens`);
  } finally {
    clearTimeout(timer);
    child.off('exit', fail).off('error', fail);
  }
}

async function stop(child: Child): Promise<void> {
  if (!running.has(child)) return;
  const exited = once(child, 'exit');
  const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
  child.kill('SIGTERM');
  child.stdin.destroy();
  await exited;
  clearTimeout(timer);
}

/**
 * Returns the CPU time of a process's threads and children in microseconds, with nanosecond precision. Threads and
 * children that have exited are not counted.
 */
export function cpuMicros(pid: number): number {
  let micros = 0;
  for (const [nanoseconds = 0] of familyOf(pid).flatMap((member) => readThreads(member, 'schedstat')))
    micros += nanoseconds / 1_000;
  return micros;
}

/** Returns the total resident bytes of a process and its descendants: current for `VmRSS`, or peak for `VmHWM`. */
export function familyBytes(pid: number, field: 'VmRSS' | 'VmHWM'): number {
  return familyOf(pid).reduce((bytes, member) => bytes + readStatusBytes(member, field), 0);
}

function familyOf(pid: number): number[] {
  return [pid, ...readThreads(pid, 'children').flat().flatMap(familyOf)];
}

/** Parses the numbers in this /proc file for each thread of the process. */
function readThreads(pid: number, file: string): number[][] {
  return whileAlive(() => readdirSync(`/proc/${pid}/task`)).map((thread) =>
    whileAlive(() => readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'latin1').match(/\d+/g) ?? []).map(
      Number,
    ),
  );
}

/** Returns an empty list if the thread or process has just exited. */
function whileAlive(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    return [];
  }
}

/** Resident bytes of a process. */
export function residentBytes(pid: number): number {
  return readStatusBytes(pid, 'VmRSS');
}

function readStatusBytes(pid: number, field: string): number {
  const kilobytes = new RegExp(`${field}:\\s+(\\d+) kB`).exec(
    readFileSync(`/proc/${pid}/status`, 'latin1'),
  )?.[1];
  return Number(kilobytes ?? 0) * 1_024;
}
