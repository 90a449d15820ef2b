// Suspends processes, and waits until they have stopped. On Linux, SIGSTOP takes effect only when its receiving thread
// is scheduled, and the other threads can serve requests until then.

import { execFileSync } from 'node:child_process';

/**
 * Returns a shell script that suspends the processes whose ids the command `listPids` prints. It ends when all their
 * threads have stopped or exited, and fails if there is no such process. Without /proc, it does not wait.
 */
export function suspendScript(listPids: string): string {
  return `pids=$(${listPids}); kill -STOP $pids || exit
    for pid in $pids; do
      while grep -qs '^State:.[^TtZX]' /proc/$pid/task/*/status; do sleep 0.01; done
    done`;
}

/** Runs `suspendScript` for processes of this machine, and blocks until it ends. */
export function suspend(...pids: readonly (number | undefined)[]): void {
  execFileSync('sh', ['-c', suspendScript(`echo ${pids.join(' ')}`)], { stdio: 'pipe', timeout: 50_000 });
}
