// Which limits spread out over sidecars, and the numbers by which both sides count them.

import { SLOW_MS } from '../../key/durable-use.ts';
import type { LimitRule } from '../../policy/plan.ts';
import type { FailureMode } from '../../policy/policy.ts';

/** A budget never fills: it counts as if it did in this time. */
const BUDGET_FILL_MS = 360_000;
/** An answer is good for as long as the bucket takes to fill, within these bounds. */
const LEAST_GOOD_MS = 1_500;
export const MOST_GOOD_MS = 10_000;

/** An answer to a sidecar without calls is good for so long. */
export const IDLE_GOOD_MS = 30_000;

/** A rate or a budget. */
export type SharedLimit = {
  /** Units that the whole bucket holds. */
  readonly burst: number;
  /** Units by which it refills; 0 for a budget. */
  readonly perMs: number;
  readonly fillMs: number;
  /** How long an answer of the owner is good. */
  readonly goodMs: number;
  readonly isBudget: boolean;
  /** What is lost of it is missing for long, so its use is saved. Budgets too. */
  readonly isSlow: boolean;
  /** Calls that do not fit wait in a queue. Otherwise they are denied. */
  readonly queues: boolean;
  readonly failureMode: FailureMode;
};

/** Rates and budgets. Strict windows, sessions, sums of arguments, calls at once and budgets with a pace are asked for. */
export function isSpreadable({ shape, shadow, unit, headStartPercent }: LimitRule): boolean {
  const isAsked = unit === 'ArgumentSum' || headStartPercent !== undefined;
  return !shadow && !isAsked && shape.side === undefined && shape.windowMs > 0;
}

/** The numbers of a rule that is spreadable. */
export function toSharedLimit({ shape, maxWaitMs, failureMode }: LimitRule): SharedLimit {
  const perMs = shape.limit / shape.windowMs;
  const fillMs = perMs === 0 ? BUDGET_FILL_MS : (Math.max(1, shape.capacity) * shape.windowMs) / shape.limit;
  return {
    burst: shape.capacity,
    perMs,
    fillMs,
    goodMs: Math.floor(Math.min(MOST_GOOD_MS, Math.max(LEAST_GOOD_MS, fillMs))),
    isBudget: shape.calendar !== undefined,
    isSlow: fillMs > SLOW_MS,
    queues: maxWaitMs > 0,
    failureMode,
  };
}

/** Units that an empty bucket holds after this time. */
export function refilledIn({ burst, perMs }: SharedLimit, ms: number): number {
  return ms > 0 && perMs > 0 ? Math.min(burst, perMs * ms) : 0;
}
