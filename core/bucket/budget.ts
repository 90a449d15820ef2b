// A budget is a limit for each calendar period. This file implements the reset between periods. Invariants:
// - It does not refill within a period. Each period begins with the full limit, minus the previous period's debt.
// - A call belongs to the period in which it was allowed, however late it ends (up to MAX_CLOSED periods). Its refund
//   or overrun changes that period, and later periods only through the debt that they inherited.

import { type Calendar, countElapsedPeriods, periodAt } from '../common/calendar.ts';
import { type BudgetPeriod, followClock, type SetBack } from './budget-period.ts';
import type { Extras } from './extras.ts';
import type { IdleEnd, SavedUsage } from './saved-usage.ts';
import type { BucketRow, SideBucket } from './side-bucket.ts';
import {
  findReturning,
  largestExtras,
  rememberSkipped,
  type SkippedUsage,
  sumUsed,
} from './skipped-usage.ts';
import type { WallClock } from './wall-clock.ts';

/** How many ended periods are kept. A call of an older period gets no refund, and its overrun is charged now. */
export const MAX_CLOSED = 4;

/** The longest wait that is computed, in periods. A debt that would take longer to repay is treated as permanent. */
const MAX_AHEAD = 400;

/** A period that has ended. It is kept because calls from this period or an earlier one were still open. */
type ClosedPeriod = {
  /**
   * The sequence number ("mark") of the first reservation in the period. Reservations are numbered in ascending order.
   */
  readonly firstMark: number;
  /** Units left; below 0 if more than the limit was used. */
  level: number;
  /**
   * Excess usage that is not carried over as debt. Either an earlier, higher limit allowed it, or idle periods have
   * repaid it.
   */
  readonly cleared: number;
  open: number;
};

/** The usage of a budget in one period. */
export type PeriodUsage = Pick<SavedUsage, 'used' | 'periodEndMs' | 'extras' | 'skipped'>;

/** The calendar and the ended periods of one budget. The level of the current period is in the bucket's row. */
export class Budget implements SideBucket {
  /** The top-ups of the current period, which expire when it ends. */
  extras: Extras | undefined;
  idleEnd: IdleEnd | undefined;
  skipped: readonly SkippedUsage[] | undefined;
  readonly #clock: WallClock;
  #calendar: Calendar;
  #endMs: number;
  #setBack: SetBack | undefined;
  #isMoved = false;
  #lowered = 0;
  readonly #closed: ClosedPeriod[] = [];

  /** Creates a budget in the period containing `nowMs`. */
  constructor(calendar: Calendar, clock: WallClock, nowMs: number) {
    this.#calendar = calendar;
    this.#clock = clock;
    this.#endMs = periodAt(calendar, clock.at(nowMs)).endMs;
  }

  get calendar(): Calendar {
    return this.#calendar;
  }

  /** The end of the current period in wall-clock time; Infinity for `Total`. See budget-period.ts. */
  get endMs(): number {
    return this.#endMs;
  }

  get setBack(): SetBack | undefined {
    return this.#setBack;
  }

  /** Whether `endMs` last changed because of a clock jump, without a reset. */
  get isMoved(): boolean {
    return this.#isMoved;
  }

  /** How much the limit was lowered in this period. Usage up to the previous limit does not count as debt. */
  get lowered(): number {
    return this.#lowered;
  }

  /** Resumes the period in which the usage was saved, unless it has ended. */
  resume(saved: SavedUsage, limit: number, nowMs: number): void {
    const period = followClock(saved, this.#calendar, this.#clock.at(nowMs));
    this.#enter(period);
    if (!period.isReset) this.#lowered = Math.max(0, saved.mostAllowed - limit);
  }

  /** Whether the clock may jump again. If it did, a recreated budget would grant the same period's amount twice. */
  isClockSuspect(nowMs: number): boolean {
    return this.#setBack !== undefined || (Number.isFinite(this.#endMs) && !this.#clock.isSteady(nowMs));
  }

  /**
   * Tracks the wall clock without resetting. Returns true if the period has ended, in which case the caller must call
   * `advance`.
   */
  follow(nowMs: number): boolean {
    const period = this.#periodAt(nowMs);
    if (period.isReset || period.periodEndMs === this.#endMs) return period.isReset;
    this.#enter(period);
    this.#isMoved = true;
    return false;
  }

  /**
   * Applies a new configuration. A new limit takes effect immediately. A new calendar takes effect when the current
   * period ends.
   */
  reshape(calendar: Calendar, limit: { readonly before: number; readonly now: number }): void {
    this.#calendar = calendar;
    this.#lowered = Math.max(0, this.#lowered + limit.before - limit.now);
  }

  /** Treats usage up to `used` as allowed in this period, so that it does not become debt. */
  allow(used: number, limit: number): void {
    this.#lowered = Math.max(this.#lowered, used - limit);
  }

  freshMark(nextMark: number): number {
    return nextMark;
  }

  /**
   * Resets the budget. Call it only when the period has ended. Each elapsed period repays one full limit of debt.
   */
  advance({ level, limit, mark, open }: BucketRow, nowMs: number): number {
    const wallMs = this.#clock.at(nowMs);
    const cleared = this.#lowered + limit * countElapsedPeriods(this.#calendar, this.#endMs, wallMs);
    if (open > 0 || this.#closed.length > 0) {
      this.#closed.push({ firstMark: mark, level, cleared, open });
      if (this.#closed.length > MAX_CLOSED) this.#closed.shift();
    }
    this.#enter(this.#periodAt(nowMs));
    this.#isMoved = false;
    this.#lowered = 0;
    this.extras = undefined;
    return limit + Math.min(0, level + cleared);
  }

  close(mark: number, unused: number): number {
    const at = this.#find(mark);
    if (at < 0) return Math.min(0, unused);
    (this.#closed[at] as ClosedPeriod).open -= 1;
    const change = this.#chargeClosed(at, -unused);
    while (this.#closed[0]?.open === 0) this.#closed.shift();
    return change;
  }

  /**
   * Charges an additional amount for a reservation that is still open after its period ended. Returns the resulting
   * change in the current period's level.
   */
  chargeMore(mark: number, amount: number): number {
    const at = this.#find(mark);
    return at < 0 ? -amount : this.#chargeClosed(at, amount);
  }

  waitMs({ level, capacity, limit }: BucketRow, amount: number, nowMs: number): number {
    if (amount > capacity) return Number.POSITIVE_INFINITY;
    // Top-ups expire with the period, so in later periods the required amount is capped at the limit.
    const needed = Math.min(amount, limit);
    let endMs = this.#endMs;
    let left = limit + Math.min(0, level + this.#lowered);
    if (this.skipped !== undefined) {
      const own = { periodEndMs: endMs, skipped: this.skipped };
      left = Math.min(left, limit - sumUsed(findReturning(own, periodAt(this.#calendar, endMs).endMs)));
    }
    for (let i = 0; left < needed && i < MAX_AHEAD; i++) {
      endMs = periodAt(this.#calendar, endMs).endMs;
      left = limit + Math.min(0, left);
    }
    return left < needed ? Number.POSITIVE_INFINITY : Math.max(1, Math.ceil(endMs - this.#clock.at(nowMs)));
  }

  /**
   * All saved usage counts during its own period. In later periods, only its unpaid debt counts. Skipped usage counts
   * in either case if the clock has returned to it.
   */
  usedSince(saved: SavedUsage, limit: number, wallMs: number): number {
    const returned = saved.skipped === undefined ? 0 : sumUsed(findReturning(saved, this.#endMs));
    if (this.isRunning(saved, wallMs)) return saved.used + returned;
    const debt = saved.used - saved.mostAllowed - (saved.extras?.units ?? 0);
    return Math.max(returned, debt - limit * countElapsedPeriods(this.#calendar, saved.periodEndMs, wallMs));
  }

  /**
   * Returns what follows from the usage `from` in the current period. `debt` is what the period has inherited if the
   * budget was reset in between, and undefined otherwise.
   */
  carryOver(from: PeriodUsage, debt: number | undefined, nowMs: number): PeriodUsage {
    const { periodEndMs: endMs, extras } = from;
    if (endMs === this.#endMs) return from;
    const returning = findReturning(from, this.#endMs);
    const isReset = debt !== undefined;
    const used = isReset ? Math.max(debt, sumUsed(returning)) : from.used + sumUsed(returning);
    // After a step back by one period, the clock may be wrong now. That period will then come again.
    const isRemembered =
      isReset || (returning.length > 0 && endMs === periodAt(this.#calendar, this.#endMs).endMs);
    const left = isRemembered ? { endMs, used: from.used - (isReset ? used : 0), extras } : undefined;
    const skipped = rememberSkipped(from.skipped, returning, left);
    const isInDoubt = !isReset || skipped?.some((each) => this.#clock.hasJumpedOver(each.endMs, nowMs));
    return {
      used,
      periodEndMs: this.#endMs,
      extras: largestExtras(isReset ? undefined : extras, returning),
      skipped: isInDoubt ? skipped : undefined,
    };
  }

  /** True if the usage was saved in the current period, even if a clock jump has since moved the period's end. */
  isRunning(saved: SavedUsage, wallMs: number): boolean {
    if (saved.periodEndMs >= this.#endMs) return true;
    if (saved.setBack === undefined) return false;
    const period = followClock(saved, this.#calendar, wallMs);
    return !period.isReset && period.periodEndMs >= this.#endMs;
  }

  /** Always false: within a period, the time of a charge is irrelevant. */
  isStale(): boolean {
    return false;
  }

  #periodAt(nowMs: number): ReturnType<typeof followClock> {
    const last = { periodEndMs: this.#endMs, setBack: this.#setBack, skipped: this.skipped };
    return followClock(last, this.#calendar, this.#clock.at(nowMs));
  }

  #enter({ periodEndMs, setBack }: BudgetPeriod): void {
    this.#endMs = periodEndMs;
    this.#setBack = setBack;
  }

  /** Charges an ended period, and propagates the change in its debt to the following periods. */
  #chargeClosed(from: number, amount: number): number {
    let change = -amount;
    for (let at = from; at < this.#closed.length && change !== 0; at++) {
      const period = this.#closed[at] as ClosedPeriod;
      const debtBefore = Math.min(0, period.level + period.cleared);
      period.level += change;
      change = Math.min(0, period.level + period.cleared) - debtBefore;
    }
    return change;
  }

  /**
   * Returns the index of the ended period that contains the reservation `mark`, or -1 if that period is no longer kept.
   */
  #find(mark: number): number {
    return this.#closed.findLastIndex(({ firstMark }) => firstMark <= mark);
  }
}
