// What makes `flyball serve` one of the user's own processes, like `flyball run`.

import { boolean } from '../../lib/runtime/setting-parsers.ts';

export const SHARED_STATE = {
  flag: '--shared-state',
  parser: boolean(),
  default: 'false',
  doc: "Govern this user's own agents as flyball run does: apply the always-on policies, and measure the cost of prompt cache misses.",
} as const;

/** The name of `flyball serve` in the registry of running processes. */
export const SERVE_NAME = 'flyball serve';

/**
 * Returns an error message if --shared-state conflicts with the other `given` settings, or undefined if it does not.
 */
export function sharedStateProblem(given: ReadonlyMap<string, string>): string | undefined {
  const other = given.get('listen') ?? given.get('control');
  return (
    other &&
    `${SHARED_STATE.flag} cannot be combined with ${other}: it is for the agents of one user on this machine`
  );
}
