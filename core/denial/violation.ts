// Helpers that all renderings of a violated limit share.

import { toWhole } from './amount.ts';
import type { Denial, Violation } from './denial.ts';
import { REASON_RULES } from './deny-class.ts';
import { UNIT_LABELS } from './unit-label.ts';

/** The violations whose numbers are the cause; empty if the reason is not about numbers. */
export function countedViolations(denial: Denial): readonly Violation[] {
  return REASON_RULES[denial.reason].byNumbers ? denial.violations : [];
}

/** The name of a limit in sentences, problem details and RateLimit fields: `policy/limit`. */
export function limitName(policy: string, limit: string): string {
  return `${policy}/${limit}`;
}

/** The most that a single call may cost in the limit's unit. */
export function maxPerCallOf(violation: Violation): number {
  return toWhole(violation.maxPerCall ?? violation.quota);
}

/**
 * The numbers of a violated limit in one line, for `google.rpc.QuotaFailure`: `200 of 50000 output_tokens left in 60 s,
 * 900 asked for`.
 */
export function toReadingWords({ unit, quota, remaining, requested, windowSeconds }: Violation): string {
  const { wire } = UNIT_LABELS[unit];
  return `${toWhole(remaining)} of ${toWhole(quota)} ${wire} left in ${toWhole(windowSeconds)} s, ${toWhole(Math.ceil(requested))} asked for`;
}
