// Estimates the transit time of calls, from the sidecar's decision to their arrival at the provider. The meter records
// only arrivals. On an idle machine the transit takes a few milliseconds, so no interval can have more arrivals than
// the limit allows.

import { readFileSync } from 'node:fs';
import type { Limit } from './limits.ts';

/** The fields that this demo reads from a decision log line. */
type Line = {
  readonly event: string;
  readonly outcome: string;
  readonly reason: string;
  /** Milliseconds since 1970. */
  readonly ts: number;
  readonly limits?: readonly { readonly policy: string }[];
};

/** The times at which calls under this limit were allowed, in Unix milliseconds, in ascending order. */
export function readAllowedTimes(decisionLogs: readonly string[], { policy }: Limit): readonly number[] {
  return (
    decisionLogs
      .flatMap((file) => readFileSync(file, 'utf8').split('\n'))
      .filter((text) => text !== '')
      // The cast is safe: sidecar/observe/records/decision-log.ts writes this format.
      .map((text) => JSON.parse(text) as Line)
      .filter(({ event, outcome, reason }) => event === 'decision' && outcome !== 'aborted' && reason === '')
      .filter(({ limits = [] }) => limits.some((limit) => limit.policy === policy))
      .map(({ ts }) => ts)
      .sort((a, b) => a - b)
  );
}

/** The tolerance for clock readings, which are rounded to milliseconds and taken at different moments. */
const CLOCK_MS = 5;

/**
 * The longest transit time, matching each arrival with the latest unmatched allowed call before it. Both lists are in
 * ascending order and use the same clock. Some calls never arrive, because their callers disconnect.
 */
export function longestTravelMs(allowedMs: readonly number[], arrivedMs: readonly number[]): number {
  const left = [...allowedMs];
  return Math.max(
    0,
    ...arrivedMs.toReversed().map((atMs) => {
      while ((left.at(-1) ?? 0) > atMs + CLOCK_MS) left.pop();
      return atMs - (left.pop() ?? atMs);
    }),
  );
}
