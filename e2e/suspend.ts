// Suspends a process that a test started.

import type { ChildProcess } from 'node:child_process';
import { readProcStat } from '../cli/command/proc-stat.ts';

const DEADLINE_MS = 50_000;

/**
 * Sends SIGSTOP, and blocks until the process has stopped or exited. On Linux, the signal takes effect only when its
 * receiving thread is scheduled, and the other threads can serve requests until then.
 */
export function suspend(child: ChildProcess): void {
  if (!child.kill('SIGSTOP') || process.platform !== 'linux') return;
  const endMs = performance.now() + DEADLINE_MS;
  while (performance.now() <= endMs) {
    const { isStopped, isZombie } = readProcStat(child.pid ?? 0);
    if (isStopped || isZombie) return;
  }
  throw new Error(`process ${child.pid} did not stop within ${DEADLINE_MS} ms`);
}
