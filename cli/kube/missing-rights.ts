// Turns kubectl's `Forbidden` errors into the permissions that the user lacks.

import { toProblem } from '../../lib/runtime/problem.ts';

/** The API server's wording, as in `User "ann" cannot list resource "pods" in API group ""`. */
const DENIAL = /cannot (\w+) resource "([^"]+)"/g;

/** The denied operations, such as `list pods, leases`. Returns undefined for any other error. */
export function describeMissingRights(error: unknown): string | undefined {
  const { message, cause } = toProblem(error);
  // Prefer the error's cause, because it has kubectl's full output, whereas the message may be truncated.
  const denials = [...(cause instanceof Error ? cause.message : message).matchAll(DENIAL)];
  const byVerb = Map.groupBy(denials, ([, verb]) => verb);
  const operations = [...byVerb].map(
    ([verb, all]) => `${verb} ${[...new Set(all.map(([, , resource]) => resource))].join(', ')}`,
  );
  return operations.length === 0 ? undefined : operations.join(', or ');
}
