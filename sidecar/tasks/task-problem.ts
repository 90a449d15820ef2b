// Errors for requests about a specific task.

import { Problem, type ProblemMeaning } from '../../lib/runtime/problem.ts';

const KINDS = {
  unknown: [404, 'there is no such task of this agent and user; ask as the one who made the call'],
  expired: [410, 'the task has expired; a higher resultTTL keeps tasks for longer'],
  open: [
    404,
    'the task is still running or queued; to wait for its end, send "Prefer: wait=N" (seconds) with a GET of the task',
  ],
  answered: [
    404,
    'the tool has answered, but that is not stored yet; the result can be read when the store of tasks is back',
  ],
  ended: [
    404,
    'the call has ended, but that is not stored yet; the task says how when the store of tasks is back',
  ],
  'no-result': [404, 'the task has no result; its state says why'],
  'result-lost': [
    410,
    'the tool ran, but its result did not fit into the store; only the sidecar that ran it may still have it',
  ],
  'key-reused': [422, 'this idempotency key was used for another request; give each call a key of its own'],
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
