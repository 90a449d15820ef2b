// Ends a run with `--summary github` in time for its summary, when the job is cancelled or times out.
//
// GitHub's runner sends SIGINT to the step's process, SIGTERM after 7.5 s, and SIGKILL after another 2.5 s. Once that
// process has exited, the runner waits up to 5 s for the step's output to close, and then reads the summary.

import type { Terminal } from '../../command/command.ts';
import { type ChildEnd, runChild } from '../child.ts';
import { stopProcessTree } from './process-tree.ts';
import { watchStepProcesses } from './step-processes.ts';

/** The time that the command gets to exit: after a signal to this process, and after the step's shell has exited. */
const EXIT_GRACE_MS = { signal: 5_000, shellExit: 2_000 } as const;

const CANCEL_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM'];

/** The default of `--grace` in a step. A longer wait for open calls would lose the summary of a cancelled job. */
export const STEP_GRACE_MS = 2_000;

/** Whether a run writes the summary of a step, and so has to end with that step. */
export function isJobStep(summary: string, env: NodeJS.ProcessEnv): boolean {
  return summary === 'github' && Boolean(env.GITHUB_STEP_SUMMARY);
}

/**
 * Like `runChild`, but if the step is cancelled, calls `onCancel` and stops the command with its descendants. From this
 * call on, SIGINT and SIGTERM no longer terminate this process, so that it can write the summary.
 */
export async function runInJobStep(
  command: { readonly words: readonly string[]; readonly env: NodeJS.ProcessEnv },
  terminal: Pick<Terminal, 'env' | 'err'>,
  onCancel: () => void,
): Promise<ChildEnd> {
  let commandPid: number | undefined;
  let stopped: Promise<void> | undefined;
  const cancel = (signal: NodeJS.Signals, cause: keyof typeof EXIT_GRACE_MS): void => {
    if (commandPid === undefined || stopped !== undefined) return;
    const options = { signal, signalsRoot: cause === 'signal', graceMs: EXIT_GRACE_MS[cause] };
    stopped = stopProcessTree(commandPid, options);
    onCancel();
    terminal.err("flyball: the job's step was cancelled or has ended; stopping the command\n");
  };
  // These listeners run before the one that forwards the signal, while the command still has its descendants.
  for (const signal of CANCEL_SIGNALS) process.on(signal, () => cancel(signal, 'signal'));
  const stopWatching = watchStepProcesses(terminal.env, () => cancel('SIGTERM', 'shellExit'));
  const onStart = (pid: number): void => {
    commandPid = pid;
  };
  const end = await runChild(command.words, command.env, { onStart });
  commandPid = undefined;
  stopWatching();
  await stopped;
  return end;
}
