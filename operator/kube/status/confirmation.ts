// Defines how often policy statuses are confirmed, and when a confirmation is overdue.
//
// If no operator is running, nothing can set a status to `Unknown`. So each status records when it was last found to be
// correct, and readers check that timestamp. The write rate is fixed, so policies take turns when there are many.

import type { Resource } from '../api/resource.ts';

/** The interval between rounds and the maximum writes per round, which gives 120 writes per minute. */
export const ROUND_MS = 5_000;
export const WRITES_PER_ROUND = 10;

/** A status is not confirmed again within this time, unless Shadow mode has a new result. */
export const CONFIRM_EVERY_MS = 20_000;

const FRESH_MS = 60_000;

/**
 * The guaranteed number of confirmations per minute. Half of the writes (60 per minute) always go to the policies that
 * have waited longest. This value is lower than that, to leave headroom for slow rounds.
 */
const TURNS_PER_MINUTE = 50;

/** Returns the last confirmation time in Unix milliseconds, or 0 if the status was never confirmed. */
export function confirmedMsOf({ lastConfirmedTime }: Resource): number {
  return Date.parse(String(lastConfirmedTime)) || 0;
}

/**
 * Returns the policies whose confirmation is overdue, oldest first. If no policy was confirmed within a minute, all are
 * overdue. Otherwise only those that missed their turn are. Policies that were never confirmed are omitted, because
 * they may just have been created.
 */
export function findUnconfirmed<Policy extends { readonly status: Resource }>(
  policies: readonly Policy[],
  wallMs: number,
): readonly Policy[] {
  const ageOf = ({ status }: Policy): number => wallMs - confirmedMsOf(status);
  const confirmed = policies.filter(({ status }) => confirmedMsOf(status) > 0);
  const isConfirming = confirmed.some((policy) => ageOf(policy) <= FRESH_MS);
  const maxAgeMs = FRESH_MS * (isConfirming ? Math.ceil(policies.length / TURNS_PER_MINUTE) : 1);
  return confirmed.filter((policy) => ageOf(policy) > maxAgeMs).sort((a, b) => ageOf(b) - ageOf(a));
}
