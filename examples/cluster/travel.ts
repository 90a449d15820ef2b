// How long calls travelled from their admission to the provider: its meter knows only when they arrived. On a machine that is not
// busy that is a few milliseconds, and no stretch of time can have more calls than the limit says.

import { readFileSync } from 'node:fs';
import type { Limit } from './limits.ts';

/** A line of a decision log, as far as it is read here. */
type Line = {
  readonly event: string;
  readonly outcome: string;
  readonly reason: string;
  /** Milliseconds since 1970. */
  readonly ts: number;
  readonly limits?: readonly { readonly policy: string }[];
};

/** When calls under this limit were admitted, in milliseconds since 1970, ascending. */
export function readAdmissions(decisionLogs: readonly string[], { policy }: Limit): readonly number[] {
  return decisionLogs
    .flatMap((file) => readFileSync(file, 'utf8').split('\n'))
    .filter((text) => text !== '')
    .map((text) => JSON.parse(text) as Line) // As sidecar/records/decision-log.ts writes it.
    .filter(({ event, outcome, reason }) => event === 'decision' && outcome !== 'aborted' && reason === '')
    .filter(({ limits = [] }) => limits.some((limit) => limit.policy === policy))
    .map(({ ts }) => ts)
    .sort((a, b) => a - b);
}

/** Clocks are read in whole milliseconds, and at different moments. */
const CLOCK_MS = 5;

/**
 * The longest travel, if each arrival belongs to the newest admission that is left for it. Both ascend and are of one clock. Some
 * calls never arrive, because their callers leave.
 */
export function longestTravelMs(admittedMs: readonly number[], arrivedMs: readonly number[]): number {
  const left = [...admittedMs];
  return Math.max(
    0,
    ...arrivedMs.toReversed().map((atMs) => {
      while ((left.at(-1) ?? 0) > atMs + CLOCK_MS) left.pop();
      return atMs - (left.pop() ?? atMs);
    }),
  );
}
