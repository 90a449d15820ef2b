// Notices that a step of a GitHub Actions job has ended. The runner signals only the step's shell, which does not
// forward signals. So the only sign of a cancellation is that an ancestor of this process exits.

import { readFileSync } from 'node:fs';
import { attempt } from '../../../core/common/attempt.ts';
import { readProcStat } from '../../command/proc-stat.ts';
import { ignoredSignals } from '../process/inherited.ts';

const POLL_MS = 200;

/**
 * Calls `onExit` once, when the step's own process exits. Where that process cannot be found, as on macOS, the parent
 * stands for it. Never calls it in a process that was detached with nohup or, on Linux, with setsid. Returns a function
 * that stops watching.
 */
export function watchStepProcesses(env: NodeJS.ProcessEnv, onExit: () => void): () => void {
  if (ignoredSignals().includes('HUP') || attempt(() => readProcStat(process.pid).session) === process.pid)
    return () => undefined;
  const { ppid } = process;
  const step = findAncestors(ppid, `GITHUB_STEP_SUMMARY=${env.GITHUB_STEP_SUMMARY}`).at(-1);
  const timer = setInterval(() => {
    if (step === undefined ? process.ppid === ppid : isRunning(step)) return;
    clearInterval(timer);
    onExit();
  }, POLL_MS);
  return () => clearInterval(timer);
}

/** Lists `pid` and its ancestors, while they have this `NAME=VALUE` entry, up to the leader of their session. */
function findAncestors(pid: number, entry: string): number[] {
  const environment = attempt(() => readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0'));
  const stat = environment?.includes(entry) ? attempt(() => readProcStat(pid)) : undefined;
  if (stat === undefined) return [];
  return stat.session === pid ? [pid] : [pid, ...findAncestors(stat.parent, entry)];
}

function isRunning(pid: number): boolean {
  return attempt(() => readProcStat(pid).isZombie) === false;
}
