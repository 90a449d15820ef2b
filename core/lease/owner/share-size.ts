// Formulas for how much of a bucket sidecars hold, and how much a sidecar must leave for others.
// Invariant: the leasable units, times SLACK, never exceed the burst.

import { type ShareReport, SLACK, spentOf, UNREPORTED_FRACTION } from '../protocol/share-messages.ts';
import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';
import { HourlyUse } from './hourly-use.ts';

/**
 * How shares of budgets are sized. `large`: by the sidecar's fraction of the leasable units. `by-use`: the same, but
 * at most `mostOfBudget`.
 */
export const BUDGET_SHARES = ['by-use', 'large'] as const;
export type BudgetShares = (typeof BUDGET_SHARES)[number];

/** Sidecars together hold this fraction of the unspent units. */
const LEASED = 0.9;
/** They hold at least this fraction of the whole bucket. Of a budget they hold this fraction of what is left. */
const LEAST_LEASED = 0.25;
/**
 * A share is lost if its sidecar dies. So a slow rate leases only what refills in this time. That is at least 1/64
 * of its bucket, and at most 1/4.
 */
const LEASED_REFILL_MS = 6 * 3_600_000;
/** A sidecar that uses little of a budget may hold this many calls: five, with its slack. */
const FEW_CALLS = 4.5;
/** The units left for others are at most what refills in this time. */
const FOR_OTHERS_MS = 60_000;
/** A denied sidecar sends a reserve request again after this time at the latest. */
export const MOST_DENIED_MS = 15_000;

/** The units that all sidecars together should hold if `left` units are unspent. */
export function leasable(limit: SharedLimit, left: number): number {
  if (limit.isBudget) return LEAST_LEASED * left;
  const quarter = LEAST_LEASED * limit.burst;
  if (!limit.isSlow) return Math.max(LEASED * left, quarter);
  return Math.min(quarter, Math.max(limit.burst * UNREPORTED_FRACTION, refilledIn(limit, LEASED_REFILL_MS)));
}

/**
 * The largest share or chunk of a budget. With its slack, the holder has at most an hour of its use or five `typical`
 * calls, whichever is more. That is all that is lost with it.
 */
export function mostOfBudget(use: HourlyUse, typical: number, nowMs: number): number {
  return Math.max(use.units(typical, nowMs) / SLACK, Math.ceil(FEW_CALLS * typical));
}

/** The use that a sidecar's first report shows: an earlier owner has sized its share by `mostOfBudget`. */
export function toHourlyUse(report: ShareReport, nowMs: number): HourlyUse {
  const hourly = SLACK * (Math.max(0, report.level) + report.spentUnknown);
  return new HourlyUse({ hourly, used: spentOf(report) - report.refunded }, nowMs);
}

/** The most leased units that all sidecars can hold, beside what they refilled while disconnected for this long. */
export function mostLeasedUnits(limit: SharedLimit, disconnectedMs: number): number {
  return Math.min(limit.burst - refilledIn(limit, disconnectedMs), SLACK * leasable(limit, limit.burst));
}

/** A call that competes with the calls of other sidecars. */
export type Contest = {
  readonly units: number;
  /** The sidecar's recent use plus its share, as a fraction of what the limit refills in that time. */
  readonly usedFraction: number;
  /** Units that the other sidecars hold. */
  readonly othersHold: number;
  /** The time since the bucket counted as empty for a new owner. */
  readonly refilledMs: number;
};

/**
 * The units that a call must leave for other sidecars, if calls do not queue. A sidecar that used much leaves up to two
 * fifths of the bucket, less what the others already hold. It leaves at most one minute's refill, so any sidecar can
 * have the last units of a slow limit.
 */
export function unitsForOthers(
  limit: SharedLimit,
  { units, usedFraction, othersHold, refilledMs }: Contest,
): number {
  const most = Math.min(Math.max(0, (limit.burst - units) / 2), refilledIn(limit, FOR_OTHERS_MS));
  const forOthers = Math.min(0.4 * refilledIn(limit, refilledMs) * usedFraction ** 0.25, most);
  return Math.max(0, Math.floor(forOthers - Math.max(0, othersHold - limit.burst / 5)));
}

/**
 * How long a sidecar denies calls without the owner. It is the longer of two times: that in which the bucket refills the
 * `missing` units, and that in which the sidecar's `fraction` of the rate refills its `share`.
 */
export function deniedMs(
  { perMs, fillMs }: SharedLimit,
  {
    missing,
    share,
    fraction,
  }: { readonly missing: number; readonly share: number; readonly fraction: number },
): number {
  return Math.floor(Math.min(Math.max(missing, share / fraction) / perMs, fillMs / 4, MOST_DENIED_MS));
}
