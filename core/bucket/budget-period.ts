// Determines a budget's current period when the wall clock may jump in either direction.
//
// A forward jump is indistinguishable from a suspended machine, so it resets the budget. A backward jump shows that the
// clock was wrong, but not whether it was wrong before or after the jump. These invariants hold in both cases:
// - A backward jump clears no usage, and the period ends no later than the clock's next period.
// - A clock that advances normally into the following period always resets the budget, so every reported wait is
//   accurate.
// - A forward jump that returns to the period before a backward jump does not reset the budget. After two consecutive
//   forward jumps have been reverted, no forward jump does.

import { type Calendar, periodAt } from '../common/calendar.ts';
import { isMap } from '../common/plain-value.ts';
import { findReturning, type SkippingPeriod } from './skipped-usage.ts';

/** The most recent backward clock jump across a period boundary. */
export type SetBack = {
  /** The end of the period before the jump. */
  readonly fromEndMs: number;
  /** The number of consecutive backward jumps, counting only jumps that started in different periods. */
  readonly times: number;
  /** The end of the period after the jump. */
  readonly toEndMs: number;
};

/** A period, identified by its end time. `setBack` is kept for this period and the one after it. */
export type BudgetPeriod = { readonly periodEndMs: number; readonly setBack?: SetBack | undefined };

/** After this many backward jumps, forward jumps are no longer trusted. */
const MOST_TIMES = 2;

/**
 * Returns the budget's period at `wallMs`, given that its previous period was `last`. The budget keeps its usage unless
 * `isReset` is true in the result.
 */
export function followClock(
  last: BudgetPeriod & SkippingPeriod,
  calendar: Calendar,
  wallMs: number,
): BudgetPeriod & { readonly isReset: boolean } {
  const { periodEndMs: lastEndMs, setBack } = last;
  const { startMs, endMs } = periodAt(calendar, wallMs);
  if (wallMs < lastEndMs) {
    // The budget may be one period ahead of the clock. This happens if the next period's budget was spent early, or if
    // the time zone has changed. It returns only to a period whose usage it remembers.
    const staysAhead =
      lastEndMs <= periodAt(calendar, endMs).endMs && findReturning(last, endMs).length === 0;
    if (lastEndMs <= endMs || staysAhead) return { periodEndMs: lastEndMs, setBack, isReset: false };
    const times = (setBack?.times ?? 0) + (setBack?.fromEndMs === lastEndMs ? 0 : 1);
    return { periodEndMs: endMs, setBack: { fromEndMs: lastEndMs, times, toEndMs: endMs }, isReset: false };
  }
  const recent = setBack?.toEndMs === lastEndMs ? setBack : undefined;
  const isDoubted = endMs === setBack?.fromEndMs || (recent?.times ?? 0) >= MOST_TIMES;
  // A clock that jumps back and forth must not reset the budget with each jump.
  return { periodEndMs: endMs, setBack: recent, isReset: startMs <= lastEndMs || !isDoubted };
}

/** Validates JSON data as a SetBack. */
export function isSetBack(data: unknown): data is SetBack {
  return isMap(data) && [data.fromEndMs, data.times, data.toEndMs].every(Number.isFinite);
}
