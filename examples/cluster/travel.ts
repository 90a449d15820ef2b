// Estimates the transit time of calls, from the sidecar's decision to their arrival at the provider. The meter records
// only arrivals. On an idle machine the transit takes a few milliseconds, so no interval can have more arrivals than
// the limit allows.

import { readFileSync } from 'node:fs';
import type { Limit } from './limits.ts';

/** The fields used here of a line of the decision log. */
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
  return decisionLogs
    .flatMap((file) => readFileSync(file, 'utf8').split('\n'))
    .filter((text) => text !== '')
    .map((text) => JSON.parse(text) as Line) // As sidecar/observe/records/decision-log.ts writes it.
    .filter(({ event, outcome, reason }) => event === 'decision' && outcome !== 'aborted' && reason === '')
    .filter(({ limits = [] }) => limits.some((limit) => limit.policy === policy))
    .map(({ ts }) => ts)
    .sort((a, b) => a - b);
}

/** Clocks are read in whole milliseconds, and at different moments. */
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
