// Stops a command together with its descendants. A process group cannot be used for this, because the command shares
// its group with this process and with the shell that started it.

import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { attempt } from '../../../core/common/attempt.ts';
import { DETACHED } from '../../command/detached.ts';
import { readProcStat } from '../../command/proc-stat.ts';

const POLL_MS = 100;

type ProcessEntry = readonly [pid: number, parent: number];

type StopOptions = {
  readonly signal: NodeJS.Signals;
  /** Whether the caller sends `signal` to the root itself, right after this call. */
  readonly signalsRoot: boolean;
  readonly graceMs: number;
};

/**
 * Synchronously sends the signal to `root` and its descendants, and kills those that still run after `graceMs`. That
 * includes descendants whose parent exits in the meantime. Never rejects.
 */
export async function stopProcessTree(root: number, options: StopOptions): Promise<void> {
  const deadlineMs = performance.now() + options.graceMs;
  let tree = withDescendants([root]);
  for (const pid of tree) if (pid !== root || !options.signalsRoot) send(pid, options.signal);
  while (tree.length > 0 && performance.now() < deadlineMs) {
    await delay(POLL_MS);
    tree = withDescendants(tree);
  }
  for (const pid of tree) send(pid, 'SIGKILL');
}

function send(pid: number, signal: NodeJS.Signals): void {
  attempt(() => process.kill(pid, signal));
}

/** Returns those of `pids` that still run, followed by their descendants. Returns `pids` if processes cannot be listed. */
function withDescendants(pids: readonly number[]): readonly number[] {
  const running = attempt(process.platform === 'linux' ? listFromProc : listWithPs);
  if (running === undefined) return pids;
  const tree = new Set(running.map(([pid]) => pid).filter((pid) => pids.includes(pid)));
  // The iteration also visits the members that it adds.
  for (const member of tree) for (const [pid, parent] of running) if (parent === member) tree.add(pid);
  return [...tree];
}

function listFromProc(): ProcessEntry[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.flatMap((pid) => {
    const stat = attempt(() => readProcStat(pid));
    return stat === undefined || stat.isZombie ? [] : [[pid, stat.parent] as const];
  });
}

function listWithPs(): ProcessEntry[] {
  const columns = ['-o', 'pid=', '-o', 'ppid=', '-o', 'state='];
  const table = execFileSync('/bin/ps', ['-A', ...columns], { ...DETACHED, encoding: 'utf8', env: {} });
  return [...table.matchAll(/^ *(\d+) +(\d+) +[^Z ]/gm)].map(([, pid, parent]) => [
    Number(pid),
    Number(parent),
  ]);
}
