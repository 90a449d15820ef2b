// Providers group their rate limit headers into families (requests, tokens, ...). This file finds the violated limit of
// each family. Each dialect then writes it under its own header names.

import type { Unit } from '../../core/call/unit.ts';
import { toBoundedInteger } from '../../core/denial/amount.ts';
import type { Denial, Violation } from '../../core/denial/denial.ts';
import { announcedWait } from '../../core/denial/retry-after.ts';
import { countedViolations } from '../../core/denial/violation.ts';

/**
 * A family of rate limit headers, and the units that it covers. If a unit belongs to no family, the dialect has no
 * header for it.
 */
export type LimitFamily = { readonly name: string; readonly units: readonly Unit[] };

/** The values that a dialect reports for one family, as whole numbers. */
export type FamilyReading = {
  readonly family: string;
  readonly limit: number;
  readonly remaining: number;
  /**
   * The time until the limit resets. It is set only for the binding limit, because the denial's wait time is only an
   * upper bound for the other limits.
   */
  readonly resetMs: number | undefined;
};

/** Returns the first violated limit in each family, in family order. Families without a violation are omitted. */
export function readFamilies(denial: Denial, families: readonly LimitFamily[]): readonly FamilyReading[] {
  return families.flatMap(({ name, units }) => {
    const violation = countedViolations(denial).find(({ unit }) => units.includes(unit));
    return violation === undefined ? [] : [toReading(name, violation, denial)];
  });
}

function toReading(family: string, violation: Violation, denial: Denial): FamilyReading {
  return {
    family,
    limit: toBoundedInteger(violation.quota),
    remaining: toBoundedInteger(violation.remaining),
    resetMs: violation === denial.violations[0] ? announcedWait(denial)?.ms : undefined,
  };
}
