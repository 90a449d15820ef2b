// The periods of one budget: the one that is running, and those before it in which calls are still open.
//
// A budget is not refilled inside a period. When a period ends, the next one begins with the whole limit less the debt
// of the last. A call belongs to the period in which it was admitted, however late it ends: what it gives back or uses
// beyond its reservation changes that period, and the later ones only by the debt that they inherited.

import { type Calendar, leastPeriodsSince, periodAt } from '../common/calendar.ts';
import type { Extras } from './extras.ts';
import type { IdleEnd, SavedUse } from './saved-use.ts';

/** Closed periods kept. Calls of older ones give nothing back, and what they use beyond is charged now. */
export const MAX_CLOSED = 4;

type Closed = {
  /** Reservations with this mark and later ones, up to the next period, belong to it. */
  readonly firstMark: number;
  /** Units left; below 0 where more was used than the limit. */
  level: number;
  /** Units used beyond the limit that are no debt of the next period kept: allowed once, or paid by periods between. */
  readonly cleared: number;
  open: number;
};

/** The running period as its bucket has it when it ends. */
export type EndedPeriod = {
  /** Units left. */
  readonly level: number;
  /** The limit now. */
  readonly capacity: number;
  readonly firstMark: number;
  /** Its reservations that have not ended. */
  readonly open: number;
};

/** Keeps a budget's calendar and its closed periods; the level of the running period is the bucket's. */
export class BudgetPeriods {
  /** Of the running period. They end with it. */
  extras: Extras | undefined;
  idleEnd: IdleEnd | undefined;
  #calendar: Calendar;
  #endMs: number;
  #lowered: number;
  readonly #closed: Closed[] = [];

  /** A budget whose running period ends at `endMs`; `lowered` as below. */
  constructor(calendar: Calendar, endMs: number, lowered: number) {
    this.#calendar = calendar;
    this.#endMs = endMs;
    this.#lowered = lowered;
  }

  get calendar(): Calendar {
    return this.#calendar;
  }

  /** End of the running period by the wall clock; Infinity for `Total`. A clock that goes back brings no period back. */
  get endMs(): number {
    return this.#endMs;
  }

  /** Units by which more than the present limit was allowed earlier in the period: using them was no debt. */
  get lowered(): number {
    return this.#lowered;
  }

  /** Units of a saved period that are still used: all of them while it runs, then what was debt. */
  usedSince(saved: SavedUse, capacity: number, wallMs: number): number {
    if (saved.periodEndMs >= this.#endMs) return saved.used;
    const begun = leastPeriodsSince(this.#calendar.period, Math.max(0, wallMs - saved.periodEndMs));
    const allowed = saved.mostAllowed + (saved.extras?.units ?? 0);
    return Math.max(0, saved.used - allowed - (begun - 1) * capacity);
  }

  /** Another calendar is in force when the running period has ended, another limit at once. */
  reshape(calendar: Calendar, limit: { readonly before: number; readonly now: number }): void {
    this.#calendar = calendar;
    this.#lowered = Math.max(0, this.#lowered + limit.before - limit.now);
  }

  /**
   * The period has ended: the one of `wallMs` begins. Returns its level. Where several have passed, each has paid its
   * share of a debt; they are counted by the longest that one can be, so that no debt is forgotten.
   */
  turn({ level, capacity, firstMark, open }: EndedPeriod, wallMs: number): number {
    const begun = leastPeriodsSince(this.#calendar.period, wallMs - this.#endMs);
    const cleared = this.#lowered + (begun - 1) * capacity;
    if (open > 0 || this.#closed.length > 0) {
      this.#closed.push({ firstMark, level, cleared, open });
      if (this.#closed.length > MAX_CLOSED) this.#closed.shift();
    }
    this.#endMs = periodAt(this.#calendar, wallMs).endMs;
    this.#lowered = 0;
    this.extras = undefined;
    return capacity + Math.min(0, level + cleared);
  }

  /**
   * A reservation of a closed period has ended with `unused` units, below 0 for what it used beyond. By how much the
   * level of the running period changes.
   */
  close(mark: number, unused: number): number {
    const at = this.#find(mark);
    if (at < 0) return Math.min(0, unused);
    (this.#closed[at] as Closed).open -= 1;
    const change = this.#take(at, -unused);
    while (this.#closed[0]?.open === 0) this.#closed.shift();
    return change;
  }

  /** An open reservation of a closed period uses `amount` more. The change as for `close`. */
  chargeMore(mark: number, amount: number): number {
    const at = this.#find(mark);
    return at < 0 ? -amount : this.#take(at, amount);
  }

  /** Takes from a closed period; what is debt more or less than before goes on to the next ones. */
  #take(from: number, amount: number): number {
    let change = -amount;
    for (let at = from; at < this.#closed.length && change !== 0; at++) {
      const period = this.#closed[at] as Closed;
      const debtBefore = Math.min(0, period.level + period.cleared);
      period.level += change;
      change = Math.min(0, period.level + period.cleared) - debtBefore;
    }
    return change;
  }

  /** Position of the closed period that holds the mark; -1 when it is not kept any more. */
  #find(mark: number): number {
    return this.#closed.findLastIndex(({ firstMark }) => firstMark <= mark);
  }
}
