// Formats a denial's wait as whole seconds for all clients, and as milliseconds for those that support them. The value
// is never 0, a float or a date, because each of those makes at least one SDK retry immediately.

import type { Denial } from './denial.ts';
import { DENY_CLASS_RULES, MAX_WAIT_MS } from './deny-class.ts';

/**
 * The longest wait, in whole seconds, that SDKs honor reliably. At 60 s or more, some ignore Retry-After and retry
 * within a second, while others sleep for the full duration, however long.
 */
const MAX_THROTTLED_SECONDS = 59;

/** A wait in both wire formats. Invariant: `seconds * 1000 >= ms`. */
export type RetryAfter = {
  /** `Retry-After`: an integer, at least 1. */
  readonly seconds: number;
  /** `retry-after-ms`: an integer, at least 1. */
  readonly ms: number;
};

/**
 * Rounds a wait up to whole seconds and to whole milliseconds. The wait is clamped to the range 1 ms to 2^31 - 1 s. NaN
 * becomes 1 ms.
 */
export function toRetryAfter(waitMs: number): RetryAfter {
  const ms = waitMs > 1 ? Math.ceil(Math.min(waitMs, MAX_WAIT_MS)) : 1;
  return { seconds: Math.ceil(ms / 1000), ms };
}

/** Returns THROTTLED if the wait, rounded up to whole seconds, is at most 59 s. Otherwise returns DEFERRED. */
export function classOfWait(waitMs: number): 'THROTTLED' | 'DEFERRED' {
  return toRetryAfter(waitMs).seconds <= MAX_THROTTLED_SECONDS ? 'THROTTLED' : 'DEFERRED';
}

/**
 * Returns the Retry-After value for a denial, clamped to the bounds of the denial's class. Returns undefined if the
 * class does not announce a wait.
 */
export function announcedWait(denial: Pick<Denial, 'class' | 'waitMs'>): RetryAfter | undefined {
  const rule = DENY_CLASS_RULES[denial.class].retryAfter;
  if (rule.kind === 'none') return undefined;
  return toRetryAfter(denial.waitMs > rule.minMs ? Math.min(denial.waitMs, rule.maxMs) : rule.minMs);
}

/** The fallback wait when the actual one is unknown: 1 to 5 s, jittered by the caller's hash to spread out retries. */
export function jitteredWaitMs(callerHash: number): number {
  return 1_000 + Math.floor((4_000 * (callerHash >>> 0)) / 2 ** 32);
}
