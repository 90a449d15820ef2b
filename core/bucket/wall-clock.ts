// The budgets among the buckets, and the wall clock by which their periods end. Everything else in the engine runs on
// monotonic time; here it is compared with the calendar.

import { type Calendar, periodAt } from '../common/calendar.ts';
import type { Slot } from './bucket-shape.ts';
import { BudgetPeriods } from './budget.ts';
import type { SavedUse } from './saved-use.ts';

/** Periods that a wait may be long; a debt that needs more of them to be paid is waited for as if for good. */
const MAX_AHEAD = 400;

/** Budget periods by slot. */
export class BudgetTable {
  readonly #budgets = new Map<Slot, BudgetPeriods>();
  /** Wall clock less monotonic time. */
  #offsetMs = 0;
  #nextResetWallMs = Number.POSITIVE_INFINITY;

  /** Tells both clocks, and calls `turn` for each budget whose period has ended. */
  setWallClock(nowMs: number, wallMs: number, turn: (slot: Slot) => void): void {
    this.#offsetMs = wallMs - nowMs;
    if (wallMs < this.#nextResetWallMs) return;
    this.#nextResetWallMs = Number.POSITIVE_INFINITY;
    for (const [slot, budget] of this.#budgets) {
      if (budget.endMs <= wallMs) turn(slot);
      this.#nextResetWallMs = Math.min(this.#nextResetWallMs, budget.endMs);
    }
  }

  /** The wall clock at a monotonic time. */
  wallMs(nowMs: number): number {
    return nowMs + this.#offsetMs;
  }

  /** No running period ends before this time of the wall clock; Infinity without budgets. */
  get nextResetWallMs(): number {
    return this.#nextResetWallMs;
  }

  /** A new budget, in the period that runs now. */
  add(slot: Slot, calendar: Calendar, nowMs: number): void {
    this.#put(slot, new BudgetPeriods(calendar, periodAt(calendar, this.wallMs(nowMs)).endMs, 0));
  }

  /** The budget goes on in the period in which it was saved, if that has not ended. */
  resume(slot: Slot, saved: SavedUse, capacity: number, nowMs: number): void {
    if (saved.periodEndMs <= this.wallMs(nowMs)) return;
    const lowered = Math.max(0, saved.mostAllowed - capacity);
    this.#put(slot, new BudgetPeriods(this.of(slot).calendar, saved.periodEndMs, lowered));
  }

  /** The periods of a budget. Throws for a slot that is none. */
  of(slot: Slot): BudgetPeriods {
    const budget = this.#budgets.get(slot);
    if (budget === undefined) throw new Error(`bucket ${slot} is no budget`);
    return budget;
  }

  remove(slot: Slot): void {
    this.#budgets.delete(slot);
  }

  #put(slot: Slot, budget: BudgetPeriods): void {
    this.#budgets.set(slot, budget);
    this.#nextResetWallMs = Math.min(this.#nextResetWallMs, budget.endMs);
  }

  /** Least milliseconds after which the level is `amount`, from `level` now, if nothing is used; Infinity for never. */
  waitMs(slot: Slot, { amount, level, capacity }: Wanted, nowMs: number): number {
    const budget = this.of(slot);
    if (amount > capacity) return Number.POSITIVE_INFINITY;
    let { endMs } = budget;
    let held = capacity + Math.min(0, level + budget.lowered);
    for (let i = 0; held < amount && i < MAX_AHEAD; i++) {
      endMs = periodAt(budget.calendar, endMs).endMs;
      held = capacity + Math.min(0, held);
    }
    return held < amount ? Number.POSITIVE_INFINITY : Math.max(1, Math.ceil(endMs - this.wallMs(nowMs)));
  }
}

type Wanted = { readonly amount: number; readonly level: number; readonly capacity: number };
