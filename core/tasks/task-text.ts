// Task status messages for users and models. They contain no caller-supplied text.

import { isOpen, type Task } from './task.ts';

const STATE_TEXTS: Readonly<Record<Task['state'], string>> = {
  queued: 'The call waits for its limits, and starts by itself.',
  running: 'The tool is running.',
  succeeded: 'The tool has answered.',
  tool_failed: 'The tool has answered with an error.',
  failed: 'No answer of the tool has arrived.',
  cancelled: 'The task was cancelled.',
  rejected: 'The call was denied.',
};

const REASON_TEXTS: ReadonlyMap<string | undefined, string> = new Map([
  ['WORKER_LOST', 'The process that ran the task has stopped.'],
  ['AWAITS_INPUT', 'The agent waits for input: send it a message for its task.'],
  ['AWAITS_AUTH', 'The agent waits for credentials.'],
  ['REMOTE_REJECTED', 'The agent has rejected the task.'],
  ['REMOTE_LOST', 'The agent no longer shows its task.'],
  ['INTERRUPTED', 'A stop has ended the call: report it.'],
  [
    'RESULT_TOO_LARGE',
    'The tool ran, but its answer is too large to be kept: ask for less, or call it without a task.',
  ],
  ['INPUT_REQUIRED', 'The tool asked for input, which a task cannot give: call it without a task.'],
  [
    'UPSTREAM_REDIRECTED',
    'The server redirects the call, and a task cannot follow: use the URL that it leads to.',
  ],
  ['UPSTREAM_DENIED', 'The server did not accept the credentials or the session of the call: renew them.'],
]);

const NOT_RUN = 'The tool was NOT run.';
const MAY_HAVE_RUN =
  'The tool may have run, and is not run again: check its effects before you repeat the call.';
const NOT_DURABLE = 'A restart of flyball loses this task; --state DIR or a control plane keeps it.';

export function toStatusMessage({ state, reason, executed }: Task, isDurable: boolean): string {
  const text = REASON_TEXTS.get(reason) ?? STATE_TEXTS[state];
  if (isOpen({ state })) return isDurable ? text : `${text} ${NOT_DURABLE}`;
  return executed === true ? text : `${text} ${executed === false ? NOT_RUN : MAY_HAVE_RUN}`;
}

/** The suggested poll interval: a tenth of the task's age, from 1 to 5 s. */
export function pollIntervalMs({ createdMs }: Task, nowMs: number): number {
  return 1_000 * Math.min(Math.max(Math.round((nowMs - createdMs) / 10_000), 1), 5);
}

/** The text that a model receives in place of the result. */
export function toAcceptedText(task: Task, nowMs: number): string {
  if (!isOpen(task))
    return `[TASK_ENDED task=${task.id} status=${task.state}]\n${toStatusMessage(task, true)}`;
  const marker = `[TASK_ACCEPTED task=${task.id} poll_ms=${pollIntervalMs(task, nowMs)}]`;
  return `${marker}\nThe call was accepted as a task. Do not repeat it. Do other work, and read the result of the task later.`;
}
