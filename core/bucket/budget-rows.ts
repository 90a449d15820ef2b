// The budgets among the rows, and the wall clock that ends their periods. Invariants:
// - Monotonic time never refills a budget. Only the wall clock and `restart` reset it.
// - The wall clock resets no budget before `nextResetWallMs`.
// - The capacity of a budget is its limit plus the extra amounts of its running period.

import { type Calendar, periodAt } from '../common/calendar.ts';
import { BucketRows, FIELDS } from './bucket-rows.ts';
import type { BucketShape, Slot } from './bucket-shape.ts';
import { Budget } from './budget.ts';
import type { Extras } from './extras.ts';
import type { IdleEnd } from './saved-use.ts';
import { JUMP_MS, WallClock } from './wall-clock.ts';

const { LEVEL, UPDATED_AT, CAPACITY, FRESH_MARK } = FIELDS;

/** The layer of `BucketTable` for budgets. */
export abstract class BudgetRows extends BucketRows {
  readonly #clock = new WallClock();
  /** The end of a period visits only these, however many other buckets there are. */
  protected readonly budgetSlots = new Set<Slot>();
  #nextResetWallMs = Number.POSITIVE_INFINITY;

  override allocate(shape: BucketShape, level: number, nowMs: number): Slot {
    const slot = super.allocate(shape, level, nowMs);
    if (shape.calendar !== undefined) this.beginBudget(slot, shape.calendar, nowMs);
    return slot;
  }

  override release(slot: Slot): void {
    super.release(slot);
    this.budgetSlots.delete(slot);
  }

  /**
   * Sets the wall clock, and resets each budget whose period has ended. Until the first call, the wall clock equals
   * `nowMs`. Returns the budgets that have kept their use although their period has another end now.
   */
  setWallClock(nowMs: number, wallMs: number): readonly Slot[] {
    const isSetBack = wallMs < this.#clock.at(nowMs) - JUMP_MS;
    this.#clock.set(nowMs, wallMs);
    const moved: Slot[] = [];
    if (wallMs < this.#nextResetWallMs && !isSetBack) return moved;
    this.#nextResetWallMs = Number.POSITIVE_INFINITY;
    for (const slot of this.budgetSlots) {
      const budget = this.budgetOf(slot);
      const { endMs } = budget;
      if ((isSetBack || endMs <= wallMs) && budget.follow(nowMs)) this.advanceSide(slot, budget, nowMs);
      else if (budget.endMs !== endMs) moved.push(slot);
      this.expectReset(budget);
    }
    return moved;
  }

  /** No budget resets before this wall-clock time; Infinity without budgets. */
  get nextResetWallMs(): number {
    return this.#nextResetWallMs;
  }

  /** The wall clock at a monotonic time, by the last `setWallClock`. */
  wallMs(nowMs: number): number {
    return this.#clock.at(nowMs);
  }

  /** Starts a budget from zero. Earlier reservations get no refund. */
  restart(slot: Slot, nowMs: number): void {
    this.setExtras(slot, undefined);
    this.beginBudget(slot, this.budgetOf(slot).calendar, nowMs);
    this.put(slot, LEVEL, this.capacityOf(slot));
    this.forgetReserved(slot);
  }

  /** The extra amounts of a budget; undefined for other buckets. */
  extrasOf(slot: Slot): Extras | undefined {
    return this.isBudget(slot) ? this.budgetOf(slot).extras : undefined;
  }

  /** Enlarges a budget by these amounts until its period ends. Its use stays. */
  setExtras(slot: Slot, extras: Extras | undefined): void {
    const more = this.limitOf(slot) + (extras?.units ?? 0) - this.capacityOf(slot);
    this.budgetOf(slot).extras = extras;
    this.put(slot, CAPACITY, this.capacityOf(slot) + more);
    this.chargeMore(slot, -more);
  }

  /** When a budget resets for lack of calls: see `IdleBudgets`. */
  idleEndOf(slot: Slot): IdleEnd | undefined {
    return this.budgetOf(slot).idleEnd;
  }

  setIdleEnd(slot: Slot, end: IdleEnd | undefined): void {
    this.budgetOf(slot).idleEnd = end;
  }

  /** The start of a budget's running period, by the wall clock. */
  periodStartMs(slot: Slot, nowMs: number): number {
    return periodAt(this.budgetOf(slot).calendar, this.#clock.at(nowMs)).startMs;
  }

  /** True for a budget whose clock was set back in this period or the one before. */
  wasSetBack(slot: Slot): boolean {
    return this.isBudget(slot) && this.budgetOf(slot).setBack !== undefined;
  }

  /** See `Budget.isMoved`. */
  isPeriodMoved(slot: Slot): boolean {
    return this.isBudget(slot) && this.budgetOf(slot).isMoved;
  }

  /** False if the bucket is a budget, and the period of this mark has ended. */
  isOfPeriod(slot: Slot, mark: number): boolean {
    return !this.isBudget(slot) || mark >= this.at(slot, FRESH_MARK);
  }

  /** Charges a budget `amount` more for an open reservation, in the period of that reservation. */
  chargeBudgetMore(slot: Slot, mark: number, amount: number): void {
    const isRunning = mark >= this.at(slot, FRESH_MARK);
    const change = isRunning ? -amount : this.budgetOf(slot).chargeMore(mark, amount);
    this.put(slot, LEVEL, this.levelOf(slot) + change);
  }

  protected budgetOf(slot: Slot): Budget {
    const side = this.sides[slot];
    if (side instanceof Budget) return side;
    throw new Error(`bucket ${slot} is no budget`);
  }

  protected beginBudget(slot: Slot, calendar: Calendar, nowMs: number): void {
    const budget = new Budget(calendar, this.#clock, nowMs);
    this.sides[slot] = budget;
    this.budgetSlots.add(slot);
    // Only the wall clock advances a budget, so a decision never leaves its loop for one.
    this.put(slot, UPDATED_AT, Number.POSITIVE_INFINITY);
    this.expectReset(budget);
  }

  protected expectReset({ endMs }: Budget): void {
    this.#nextResetWallMs = Math.min(this.#nextResetWallMs, endMs);
  }
}
