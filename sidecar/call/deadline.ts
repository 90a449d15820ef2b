// How long a call may be held inside the sidecar, given its client's timeout.

/** The longest hold. It also applies if the client's timeout is unknown. */
export const MAX_HOLD_MS = 60_000;

/** A hold may take this fraction of the client's timeout. */
const DEADLINE_SHARE = 0.25;

/** The part of the timeout that is kept for the call itself after a late approval, unless a hold would leave less. */
const LEAST_LEFT_MS = 60_000;

const MAX_PERSON_WAIT_MS = 600_000;

/** The longest wait for a person's approval if the client times out after `patienceMs`. People need minutes. */
export function personWaitBoundMs(patienceMs: number): number {
  const mostMs = Math.min(MAX_PERSON_WAIT_MS, patienceMs * (1 - DEADLINE_SHARE), patienceMs - LEAST_LEFT_MS);
  return Math.max(holdBoundMs(patienceMs), Math.floor(mostMs));
}

/**
 * The longest hold in whole milliseconds if the client times out after `patienceMs`. Pass Infinity if that is unknown.
 */
export function holdBoundMs(patienceMs: number): number {
  return Math.max(0, Math.floor(Math.min(MAX_HOLD_MS, patienceMs * DEADLINE_SHARE)));
}
