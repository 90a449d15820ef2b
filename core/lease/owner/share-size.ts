// Formulas for how much of a bucket sidecars hold. Invariant: the leasable units, times SLACK, never exceed the burst.

import {
  LEASED_FRACTION,
  LEASED_REFILL_MS,
  ROUNDING,
  SLACK,
  SMALL_LEASED_FRACTION,
  UNREPORTED_FRACTION,
} from '../protocol/safety.ts';
import { type ShareReport, spentOf } from '../protocol/share-messages.ts';
import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';
import { HourlyUse } from './hourly-use.ts';
import type { OwnerTuning } from './tuning.ts';

/**
 * How shares of budgets are sized. `large`: by the sidecar's fraction of the leasable units. `by-use`: the same, but
 * at most `HourlyUse.largestShare`.
 */
export const BUDGET_SHARES = ['by-use', 'large'] as const;
export type BudgetShares = (typeof BUDGET_SHARES)[number];

/** The units that all sidecars together should hold if `left` units are unspent. */
export function leasable(limit: SharedLimit, left: number): number {
  if (limit.isBudget) return SMALL_LEASED_FRACTION * left;
  const small = SMALL_LEASED_FRACTION * limit.burst;
  if (!limit.isSlow) return Math.max(LEASED_FRACTION * left, small);
  return Math.min(small, Math.max(limit.burst * UNREPORTED_FRACTION, refilledIn(limit, LEASED_REFILL_MS)));
}

/**
 * The most units that sidecars with this `allowance` can hold, beside the whole units that they refilled while
 * disconnected for this long. Under a fast rate they may have filled their buckets before that time. An answer that
 * lowers an allowance lowers the share with it, so no sidecar has a share beyond the allowance that it applied.
 */
export function mostHeld(limit: SharedLimit, allowance: number, disconnectedMs: number): number {
  const refilled = refilledIn(limit, disconnectedMs);
  const most = limit.isSlow
    ? Math.min(limit.burst, refilled + SLACK * leasable(limit, limit.burst))
    : limit.burst;
  // Rounded together: two fractions that are dropped separately can add up to a unit.
  return Math.floor(allowance * most + ROUNDING) - Math.floor(allowance * refilled);
}

/** The usage that a sidecar's first report shows: an earlier owner has sized its share by an hour of it. */
export function toHourlyUse(report: ShareReport, tuning: OwnerTuning['budgets'], nowMs: number): HourlyUse {
  const hourly = SLACK * (Math.max(0, report.level) + report.spentUnknown);
  return new HourlyUse({ hourly, used: spentOf(report) - report.refunded }, tuning, nowMs);
}
