// Determines which limits can be leased as shares, and how many units of each. Invariant: the owner and the sidecar
// derive the same parameters, using only the rule.

import { SLOW_MS } from '../../key/durable-usage.ts';
import { largestOf, variantsOf } from '../../key/overrides.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { FailureMode } from '../../policy/policy.ts';
import {
  BUDGET_FILL_MS,
  LEASED_FRACTION,
  LEASED_REFILL_MS,
  MAX_VALIDITY_MS,
  MIN_VALIDITY_MS,
  ROUNDING,
  SLACK,
  SMALL_LEASED_FRACTION,
  UNREPORTED_FRACTION,
} from './safety.ts';

/** A rate or a budget. */
export type SharedLimit = {
  /** The capacity of the whole bucket, in units. */
  readonly burst: number;
  /** The refill rate; 0 for a budget. */
  readonly perMs: number;
  readonly fillMs: number;
  /** How long a reply of the owner is valid. */
  readonly validityMs: number;
  readonly isBudget: boolean;
  /** Whether lost units are slow to refill, so that the owner persists usage. Always true for budgets. */
  readonly isSlow: boolean;
  /** Whether calls that do not fit are queued rather than denied. */
  readonly queues: boolean;
  readonly failureMode: FailureMode;
};

/**
 * Whether the rule's units can be leased as shares, which applies to rates and budgets. Strict windows, sessions,
 * argument sums, paced budgets and Shadow limits are always reserved at the owner. For concurrency, see
 * `hasLeasableSlots`.
 */
export function isLeasable({ shape, shadow, unit, headStartPercent }: LimitRule): boolean {
  const isAtOwner = unit === 'ArgumentSum' || headStartPercent !== undefined;
  return !shadow && !isAtOwner && shape.side === undefined && shape.windowMs > 0;
}

/**
 * Whether this is a concurrency limit with leasable slots. Under `Open`, a sidecar needs no lease to survive an outage.
 */
export function hasLeasableSlots(rule: LimitRule): boolean {
  const { shape, shadow, failureMode } = largestOf(rule);
  return shape.windowMs === 0 && shape.capacity >= 2 && !shadow && failureMode !== 'Open';
}

/** Derives the parameters of a leasable rule. */
export function toSharedLimit({ shape, maxWaitMs, failureMode }: LimitRule): SharedLimit {
  const perMs = shape.limit / shape.windowMs;
  const fillMs = perMs === 0 ? BUDGET_FILL_MS : (Math.max(1, shape.capacity) * shape.windowMs) / shape.limit;
  return {
    burst: shape.capacity,
    perMs,
    fillMs,
    validityMs: Math.floor(Math.min(MAX_VALIDITY_MS, Math.max(MIN_VALIDITY_MS, fillMs))),
    isBudget: shape.calendar !== undefined,
    isSlow: fillMs > SLOW_MS,
    queues: maxWaitMs > 0,
    failureMode,
  };
}

/** Returns worst-case parameters across all buckets of a rule: the largest size and the longest fill time. */
export function toWidestLimit(rule: LimitRule): SharedLimit {
  const largest = toSharedLimit(largestOf(rule));
  const others = variantsOf(rule).filter(({ quota }) => quota > 0);
  const fillMs = Math.max(largest.fillMs, ...others.map((each) => toSharedLimit(each).fillMs));
  return { ...largest, fillMs, isSlow: fillMs > SLOW_MS };
}

/**
 * The size of a bucket as a fraction of its rule's largest bucket (`widest`). The burst and the rate may have been
 * rounded differently.
 */
export function scaleOf({ burst, perMs }: SharedLimit, widest: SharedLimit): number {
  return burst === widest.burst && perMs === widest.perMs
    ? 1
    : Math.max(burst / widest.burst, perMs / widest.perMs || 0);
}

/** The number of units that an empty bucket refills in `ms`. */
export function refilledIn({ burst, perMs }: SharedLimit, ms: number): number {
  return ms > 0 && perMs > 0 ? Math.min(burst, perMs * ms) : 0;
}

/** The units that all sidecars together should hold if `left` units are unspent. */
export function leasable(limit: SharedLimit, left: number): number {
  if (limit.isBudget) return SMALL_LEASED_FRACTION * left;
  const small = SMALL_LEASED_FRACTION * limit.burst;
  if (!limit.isSlow) return Math.max(LEASED_FRACTION * left, small);
  return Math.min(small, Math.max(limit.burst * UNREPORTED_FRACTION, refilledIn(limit, LEASED_REFILL_MS)));
}

/**
 * The maximum number of units that sidecars with this `allowance` can hold after being disconnected for the given time.
 * It excludes the whole units that they refilled while disconnected. Under a fast rate, they may have filled their
 * buckets before they disconnected. Each sidecar stays within this bound (see `Share.returnExcess`), so a new owner can
 * assume it for missing sidecars.
 */
export function maxAllowanceUnits(limit: SharedLimit, allowance: number, disconnectedMs: number): number {
  const refilled = refilledIn(limit, disconnectedMs);
  const most = limit.isSlow
    ? Math.min(limit.burst, refilled + SLACK * leasable(limit, limit.burst))
    : limit.burst;
  // Round the sum rather than each term, because two separately dropped fractions can add up to a whole unit.
  return Math.floor(allowance * most + ROUNDING) - Math.floor(allowance * refilled);
}
