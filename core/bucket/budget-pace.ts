// Implements `budget.pace`, which releases a budget gradually over its period. Units that have not been released yet
// are unavailable to calls, but saved usage, views and warnings refer to the entire budget. Invariant: pacing is
// stateless, so it is unaffected by restarts and owner changes.

import { type Calendar, periodAt } from '../common/calendar.ts';
import type { BucketIndex, BucketShape } from './bucket-shape.ts';
import type { BucketTable } from './bucket-table.ts';
import { usageOf } from './bucket-usage.ts';
import { periodLeftMs, waitMsFor } from './bucket-waits.ts';

/**
 * A budget and its head start: the percentage that may be spent as soon as the period begins. A budget without a head
 * start is not paced.
 */
type PacedRule = { readonly shape: BucketShape; readonly headStartPercent?: number | undefined };

/** One period of a paced budget. */
type PacedPeriod = { readonly limit: bigint; readonly headStartPercent: bigint; readonly lengthMs: bigint };

/** Computes budget pacing without modifying buckets. Times are integer monotonic milliseconds. */
export class BudgetPace {
  readonly #buckets: BucketTable;

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
  }

  /** Returns the units that pacing has not released yet in the current period. Returns 0 if the budget is not paced. */
  notDue(rule: PacedRule, row: BucketIndex, nowMs: number): number {
    if (rule.headStartPercent === undefined || !this.#buckets.isBudget(row)) return 0;
    const { limit, headStartPercent, lengthMs } = periodOf(rule, this.#buckets.periodEndMs(row) - 1);
    // Clamped, because more than one period can remain after a backward clock jump or a time zone change.
    const leftMs = BigInt(Math.min(Number(lengthMs), periodLeftMs(this.#buckets, row, nowMs)));
    const whole = 100n * lengthMs;
    return Math.max(0, Number((limit * (100n * leftMs - headStartPercent * lengthMs) + whole - 1n) / whole));
  }

  /**
   * Returns the milliseconds until a paced budget has `amount` units available, or Infinity if it never will. Available
   * units are both unspent and released by pacing. The result assumes no other charges. If `amount` fits only after
   * refunds from open calls (`returnable`), it assumes that those refunds happen.
   */
  waitMs(
    rule: PacedRule,
    row: BucketIndex,
    wanted: { amount: number; returnable: number },
    nowMs: number,
  ): number {
    const buckets = this.#buckets;
    const { amount, returnable } = wanted;
    const notDue = this.notDue(rule, row, nowMs);
    const level = buckets.levelOf(row);
    if (level - notDue >= amount) return 0;
    const spare = level - amount + (level < amount ? returnable : 0);
    if (spare >= 0 && spare < notDue) {
      const period = periodOf(rule, buckets.periodEndMs(row) - 1);
      return periodLeftMs(buckets, row, nowMs) - leftMsAt(period, spare);
    }
    const resetMs = waitMsFor(buckets, row, amount, nowMs);
    if (resetMs === Number.POSITIVE_INFINITY) return resetMs;
    const { used, mostAllowed, extras, wallMs } = usageOf(buckets, row, nowMs);
    const { capacity } = rule.shape;
    // Skip any period in which carried-over debt leaves too few units for the call.
    const afterDebt = capacity - (Math.max(0, used - mostAllowed - (extras?.units ?? 0)) % capacity);
    const period = periodOf(rule, wallMs + resetMs);
    const spareThen = Math.max(0, (afterDebt < amount ? capacity : afterDebt) - amount);
    return resetMs + Math.max(0, Number(period.lengthMs) - leftMsAt(period, spareThen));
  }
}

function periodOf({ shape, headStartPercent = 100 }: PacedRule, wallMs: number): PacedPeriod {
  // The cast is safe because only budgets are paced.
  const { startMs, endMs } = periodAt(shape.calendar as Calendar, wallMs);
  return {
    limit: BigInt(shape.capacity),
    headStartPercent: BigInt(headStartPercent),
    lengthMs: BigInt(endMs - startMs),
  };
}

/**
 * Finds the point at which pacing withholds at most `spare` units. Returns the time from that point to the end of the
 * period.
 */
function leftMsAt({ limit, headStartPercent, lengthMs }: PacedPeriod, spare: number): number {
  return Number((lengthMs * (100n * BigInt(spare) + headStartPercent * limit)) / (100n * limit));
}
