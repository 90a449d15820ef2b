// Helpers shared by all code that renders a violated limit.

import { UNIT_TABLE } from '../call/unit.ts';
import { toBoundedInteger } from './amount.ts';
import type { Denial, Violation, WaitCauses } from './denial.ts';
import { REASON_RULES } from './deny-class.ts';

/**
 * Name suffixes for the limits that `adaptive` generates. They cannot collide with configured names, which may not
 * contain a colon.
 */
export const SHRUNK = ':shrunk';
export const PAUSED = ':paused';

/** Returns the wait causes that apply, as integers. */
export function waitCausesOf({ ahead = 0, debt = 0, reserved = 0, extra = 0 }: WaitCauses): WaitCauses {
  return {
    ...(ahead >= 1 && { ahead: toBoundedInteger(ahead) }),
    ...(debt >= 1 && { debt: toBoundedInteger(debt) }),
    ...(reserved >= 1 && { reserved: toBoundedInteger(reserved) }),
    ...(extra >= 1 && { extra: toBoundedInteger(extra) }),
  };
}

/**
 * Returns a rate's burst size if it differs from the rate's limit. In that case, the remaining amount is relative to
 * the burst.
 */
export function burstOf({ quota, maxPerCall = quota, windowSeconds, period }: Violation): number | undefined {
  return period === undefined && windowSeconds > 0 && maxPerCall !== quota ? maxPerCall : undefined;
}

/** The violations that caused the denial, or an empty list if its reason is unrelated to capacity. */
export function countedViolations(denial: Denial): readonly Violation[] {
  return REASON_RULES[denial.reason].byNumbers ? denial.violations : [];
}

/** The name of a limit in sentences, problem details and RateLimit fields: `policy/limit`. */
export function limitName(policy: string, limit: string): string {
  return `${policy}/${limit}`;
}

/** The most that a single call may cost in the limit's unit. */
export function maxPerCallOf(violation: Violation): number {
  return toBoundedInteger(violation.maxPerCall ?? violation.quota);
}

/**
 * Formats a violated limit's amounts as one line for `google.rpc.QuotaFailure`, such as `200 of 50000 output_tokens
 * left in 60 s, 900 asked for`.
 */
export function toReadingWords({ unit, quota, remaining, requested, windowSeconds }: Violation): string {
  const { wire } = UNIT_TABLE[unit].label;
  return `${toBoundedInteger(remaining)} of ${toBoundedInteger(quota)} ${wire} left in ${toBoundedInteger(windowSeconds)} s, ${toBoundedInteger(Math.ceil(requested))} asked for`;
}
