// Keeps a full etcd apart from a full table. A gateway tells its callers to retry the former, but not the latter.

import { Problem, toProblem } from '../../lib/runtime/problem.ts';

/** Throws the error of a write to the store, but as UNAVAILABLE if it is EXHAUSTED. */
export function throwAsOutage(error: unknown): never {
  const { code, message } = toProblem(error);
  throw code === 'EXHAUSTED' ? new Problem('UNAVAILABLE', message, error) : error;
}
