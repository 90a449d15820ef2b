// Errors for requests about tasks.

import { type CapacityDenial, denyAtCapacity } from '../../core/denial/capacity.ts';
import { Problem, type ProblemMeaning } from '../../lib/runtime/problem.ts';
import { randomJitter } from '../call/denials.ts';

const KINDS = {
  unknown: [
    404,
    'task not found for this agent and user; send the request as the agent and user that made the call',
  ],
  expired: [410, 'the task has expired; increase resultTTL to retain tasks longer'],
  open: [
    404,
    'the task is still running or queued; to wait for it to finish, GET the task with "Prefer: wait=N" (seconds)',
  ],
  answered: [
    404,
    'the tool has responded, but the result is not stored yet; it can be read once the task store is available again',
  ],
  ended: [
    404,
    'the call has ended, but its outcome is not stored yet; the task will show it once the task store is available again',
  ],
  'no-result': [404, 'the task has no result; see its state for the reason'],
  'result-lost': [
    410,
    'the tool ran, but its result did not fit in the task store; only the sidecar that ran it may still have the result',
  ],
  'key-reused': [
    422,
    'this idempotency key was already used for a different request; use a unique key for each call',
  ],
} as const;

export class TaskProblem extends Problem {
  readonly #httpStatus: number;

  constructor(kind: keyof typeof KINDS) {
    const [httpStatus, message] = KINDS[kind];
    super('INVALID', message);
    this.#httpStatus = httpStatus;
  }

  override get meaning(): ProblemMeaning {
    return { ...super.meaning, httpStatus: this.#httpStatus };
  }
}

/** The denial for a task request that failed at a bound or at an unavailable store; undefined for other problems. */
export function toTaskDenial({ code, message }: Problem): CapacityDenial | undefined {
  if (code !== 'EXHAUSTED' && code !== 'UNAVAILABLE') return undefined;
  return denyAtCapacity(
    code === 'EXHAUSTED' ? 'TOO_MANY_TASKS' : 'TASKS_UNAVAILABLE',
    randomJitter(),
    message,
  );
}
