// What every rendering of a violated limit agrees on.

import { toWhole } from './amount.ts';
import type { Denial, Violation } from './denial.ts';
import { REASON_RULES } from './deny-class.ts';
import { UNIT_LABELS } from './unit-label.ts';

/** The violations whose numbers are the cause; none where the reason is of another kind. */
export function countedViolations(denial: Denial): readonly Violation[] {
  return REASON_RULES[denial.reason].byNumbers ? denial.violations : [];
}

/** How a limit is called in sentences, problem details and RateLimit fields: `policy/limit`. */
export function limitName(policy: string, limit: string): string {
  return `${policy}/${limit}`;
}

/** The most of the limit's unit that a single call may ask for. */
export function maxPerCallOf(violation: Violation): number {
  return toWhole(violation.maxPerCall ?? violation.quota);
}

/** The numbers of a violated limit in one line, as `google.rpc.QuotaFailure` has them: `200 of 50000 output_tokens left in 60 s, 900 asked for`. */
export function toReadingWords({ unit, quota, remaining, requested, windowSeconds }: Violation): string {
  const { wire } = UNIT_LABELS[unit];
  return `${toWhole(remaining)} of ${toWhole(quota)} ${wire} left in ${toWhole(windowSeconds)} s, ${toWhole(Math.ceil(requested))} asked for`;
}
