// Which period a budget is in, under a wall clock that may jump either way.
//
// A jump ahead looks like a machine that slept, so it resets a budget. Only the jump back shows that a clock was wrong,
// and not which of the two times was. So these invariants hold for both:
// - A jump back frees no use, and the period ends no later than the next one by the clock.
// - A clock that runs on into the following period always resets the budget, so every announced wait is true.
// - A jump to where the clock came from resets nothing. Nor does any jump ahead, once two were undone in a row.

import { type Calendar, periodAt } from '../common/calendar.ts';
import { isMap } from '../common/plain-value.ts';

/** The last time that the clock left a period of a budget backwards. */
export type SetBack = {
  /** The end of the period that it left. */
  readonly fromEndMs: number;
  /** How many different periods it has left so, in a row. */
  readonly times: number;
  /** The end of the period that it went back to. */
  readonly toEndMs: number;
};

/** A period by its end. `setBack` is kept for this period and the one after it. */
export type BudgetPeriod = { readonly periodEndMs: number; readonly setBack?: SetBack | undefined };

/** After this many jumps back, a jump ahead is no longer believed. */
const MOST_TIMES = 2;

/** The period that a budget of the period `last` is in at `wallMs`. Unless `isReset`, it keeps all of its use. */
export function followClock(
  last: BudgetPeriod,
  calendar: Calendar,
  wallMs: number,
): BudgetPeriod & { readonly isReset: boolean } {
  const { periodEndMs: lastEndMs, setBack } = last;
  const { startMs, endMs } = periodAt(calendar, wallMs);
  if (wallMs < lastEndMs) {
    // Just ahead is fine: the budget of the next period was spent early, or the time zone has changed.
    if (lastEndMs <= endMs || lastEndMs <= periodAt(calendar, endMs).endMs)
      return { periodEndMs: lastEndMs, setBack, isReset: false };
    const times = (setBack?.times ?? 0) + (setBack?.fromEndMs === lastEndMs ? 0 : 1);
    return { periodEndMs: endMs, setBack: { fromEndMs: lastEndMs, times, toEndMs: endMs }, isReset: false };
  }
  const recent = setBack?.toEndMs === lastEndMs ? setBack : undefined;
  const isDoubted = endMs === setBack?.fromEndMs || (recent?.times ?? 0) >= MOST_TIMES;
  // A clock that jumps back and forth must not hand out a period with each jump.
  return { periodEndMs: endMs, setBack: recent, isReset: startMs <= lastEndMs || !isDoubted };
}

/** Validates JSON data as a SetBack. */
export function isSetBack(data: unknown): data is SetBack {
  return isMap(data) && [data.fromEndMs, data.times, data.toEndMs].every(Number.isFinite);
}
