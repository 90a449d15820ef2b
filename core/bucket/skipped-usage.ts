// The usage of the periods that a clock jump has made a budget leave. It counts again if the clock returns to them.
//
// Example: a daily budget has used 30 when the clock jumps a year ahead, where it uses 5 more. Once the clock is
// corrected, it has used 35.

import type { Extras } from './extras.ts';

/** What a budget had used when it left the period that ends at `endMs`. Usage that it took along is not included. */
export type SkippedUsage = {
  readonly endMs: number;
  readonly used: number;
  readonly extras?: Extras | undefined;
};

/** A budget's period, and the others that it remembers, the most recently left last. */
export type SkippingPeriod = {
  readonly periodEndMs: number;
  readonly skipped?: readonly SkippedUsage[] | undefined;
};

/** How many periods a budget remembers. */
const MAX_SKIPPED = 4;

/**
 * Returns the usage that counts again when a budget enters the period that ends at `endMs`. If that is an earlier one,
 * it includes what was used in the periods in between, because they had not really begun.
 */
export function findReturning(
  { periodEndMs, skipped }: SkippingPeriod,
  endMs: number,
): readonly SkippedUsage[] {
  if (skipped === undefined || endMs === periodEndMs || !skipped.some((each) => each.endMs === endMs))
    return [];
  return skipped.filter((each) => each.endMs === endMs || (each.endMs > endMs && each.endMs < periodEndMs));
}

/** The units that were used in these periods together. */
export function sumUsed(periods: readonly SkippedUsage[]): number {
  return periods.reduce((sum, { used }) => sum + used, 0);
}

/** Returns the largest of the top-ups. They are not added up, because a clock that keeps jumping would multiply them. */
export function largestExtras(own: Extras | undefined, periods: readonly SkippedUsage[]): Extras | undefined {
  return periods.reduce(
    (most, { extras }) => ((extras?.units ?? 0) > (most?.units ?? 0) ? extras : most),
    own,
  );
}

/** Returns the periods to remember after `returning` have counted again, and `left` has been left. */
export function rememberSkipped(
  skipped: readonly SkippedUsage[] = [],
  returning: readonly SkippedUsage[],
  left: SkippedUsage | undefined,
): readonly SkippedUsage[] | undefined {
  const kept = skipped.filter((each) => !returning.includes(each));
  if (left !== undefined && left.used > 0) kept.push(left);
  return kept.length === 0 ? undefined : kept.slice(-MAX_SKIPPED);
}
