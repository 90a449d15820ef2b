// How long a call may be held inside the sidecar: quota.md section 7.

/** Used where a client says nothing about its deadline. */
export const MAX_HOLD_MS = 60_000;

/** A hold may take this share of the client's own deadline. */
const DEADLINE_SHARE = 0.25;

/** What is left of a deadline for the call itself after a late yes, where a hold would leave as much. */
const LEAST_LEFT_MS = 60_000;

const MAX_PERSON_WAIT_MS = 600_000;

/** The longest wait for a person of a call whose client gives up after `patienceMs`: people need minutes. */
export function personWaitBoundMs(patienceMs: number): number {
  const mostMs = Math.min(MAX_PERSON_WAIT_MS, patienceMs * (1 - DEADLINE_SHARE), patienceMs - LEAST_LEFT_MS);
  return Math.max(holdBoundMs(patienceMs), Math.floor(mostMs));
}

/** The longest hold of a call whose client gives up after `patienceMs`, in whole milliseconds; Infinity where it does not say. */
export function holdBoundMs(patienceMs: number): number {
  return Math.max(0, Math.floor(Math.min(MAX_HOLD_MS, patienceMs * DEADLINE_SHARE)));
}
