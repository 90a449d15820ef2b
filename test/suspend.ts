// Suspends a process that a test started.

import type { ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';

const DEADLINE_MS = 50_000;

/**
 * Sends SIGSTOP, and blocks until the process has stopped or exited. On Linux, the signal takes effect only when its
 * receiving thread is scheduled, and the other threads can serve requests until then.
 */
export function suspend(child: ChildProcess): void {
  if (!child.kill('SIGSTOP') || process.platform !== 'linux') return;
  const endMs = performance.now() + DEADLINE_MS;
  while (!/^State:\s+[TZ]/m.test(readFileSync(`/proc/${child.pid}/status`, 'utf8')))
    if (performance.now() > endMs)
      throw new Error(`process ${child.pid} did not stop within ${DEADLINE_MS} ms`);
}
