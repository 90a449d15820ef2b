// Task status messages for users and models. They contain no caller-supplied text.

import { isOpen, type Task } from './task.ts';

const STATE_TEXTS: Readonly<Record<Task['state'], string>> = {
  queued: 'The call is queued, and will start automatically when its limits allow it.',
  running: 'The tool is running.',
  succeeded: 'The tool returned a result.',
  tool_failed: 'The tool returned an error.',
  failed: 'No response was received from the tool.',
  cancelled: 'The task was cancelled.',
  rejected: 'The call was denied.',
};

const REASON_TEXTS: ReadonlyMap<string | undefined, string> = new Map([
  ['WORKER_LOST', 'The process that ran the task has stopped.'],
  ['AWAITS_INPUT', 'The agent is waiting for input: send it a message for this task.'],
  ['AWAITS_AUTH', 'The agent is waiting for credentials.'],
  ['REMOTE_REJECTED', 'The agent rejected the task.'],
  ['REMOTE_LOST', 'The agent can no longer find the task.'],
  ['BUDGET_OVERRUN', 'The call was ended, because it ran too long and a budget is used up: report that.'],
  ['INTERRUPTED', 'A stop interrupted the call, or its token was revoked: report that.'],
  [
    'RESULT_TOO_LARGE',
    'The tool ran, but its result is too large to store: request less data, or call it without a task.',
  ],
  ['INPUT_REQUIRED', 'The tool asked for input, which a task cannot provide: call it without a task.'],
  [
    'UPSTREAM_REDIRECTED',
    'The server redirected the call, and tasks do not follow redirects: call the new URL directly.',
  ],
  ['UPSTREAM_DENIED', 'The server did not accept the credentials or the session of the call: renew them.'],
]);

const NOT_RUN = 'The tool was NOT run.';
const MAY_HAVE_RUN =
  'The tool may have run, and will not be run again automatically: check its effects before you repeat the call.';
const NOT_DURABLE =
  'This task will be lost if Flyball restarts. To persist tasks, use --state DIR or a control plane.';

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
  return `${marker}\nThe call was accepted as a task. Do not repeat it. Continue with other work, and fetch the result of the task later.`;
}
