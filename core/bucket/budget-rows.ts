// The budgets in the table, and the wall clock that ends their periods. Within a period:
//
//   capacity = limit + extras
//   level    = capacity - withheld - usage
//
// Usage includes open reservations. Only a drawn budget withholds units: see chunk-rows.ts.
//
// Example: a daily budget of 100 has used 30: level 70. A top-up of 50 makes the capacity 150 and the level 120. At
// midnight the top-up expires, and both are 100 again.
//
// Invariants:
// - Monotonic time never refills a budget. Only the wall clock and `restartBudget` reset it.
// - The wall clock resets no budget before `nextResetWallMs`.

import { type Calendar, periodAt } from '../common/calendar.ts';
import type { BucketIndex } from './bucket-shape.ts';
import { type BucketTable, FIELDS } from './bucket-table.ts';
import { Budget } from './budget.ts';
import { withholdUndrawn } from './chunk-rows.ts';
import type { Extras } from './extras.ts';
import type { IdleEnd } from './saved-usage.ts';
import { JUMP_MS } from './wall-clock.ts';

const { LEVEL, UPDATED_AT, CAPACITY, FRESH_MARK } = FIELDS;

/** Initializes the row as a budget in the period containing `nowMs`. Its level is unchanged. */
export function beginBudget(table: BucketTable, row: BucketIndex, calendar: Calendar, nowMs: number): void {
  const budget = new Budget(calendar, table.clock, nowMs);
  table.sides[row] = budget;
  table.budgetRows.add(row);
  // Only the wall clock advances a budget, so the decision loop never needs to refill one.
  table.put(row, UPDATED_AT, Number.POSITIVE_INFINITY);
  expectReset(table, budget);
}

/** Lowers `nextResetWallMs` to the end of this budget's period. Call it whenever that end changes. */
export function expectReset(table: BucketTable, { endMs }: Budget): void {
  table.nextResetWallMs = Math.min(table.nextResetWallMs, endMs);
}

/**
 * Sets the wall clock and resets each budget whose period has ended. Until the first call, the wall clock equals
 * `nowMs`. Returns the budgets that got a new period end but were not reset.
 */
export function setWallClock(table: BucketTable, nowMs: number, wallMs: number): readonly BucketIndex[] {
  const isSetBack = wallMs < table.wallMs(nowMs) - JUMP_MS;
  table.clock.set(nowMs, wallMs);
  const moved: BucketIndex[] = [];
  if (wallMs < table.nextResetWallMs && !isSetBack) return moved;
  table.nextResetWallMs = Number.POSITIVE_INFINITY;
  for (const row of table.budgetRows) {
    const budget = table.budgetOf(row);
    if ((isSetBack || budget.endMs <= wallMs) && followWallClock(table, row, nowMs)) moved.push(row);
    expectReset(table, budget);
  }
  return moved;
}

/** Moves a budget to the clock's period. Returns true if it got a new period end but was not reset. */
function followWallClock(table: BucketTable, row: BucketIndex, nowMs: number): boolean {
  const budget = table.budgetOf(row);
  const { endMs, extras, skipped } = budget;
  const usedNow = (): number => table.capacityOf(row) - table.levelOf(row);
  const before = { used: usedNow(), periodEndMs: endMs, extras, skipped };
  const isReset = budget.follow(nowMs);
  if (isReset) beginNextPeriod(table, row, nowMs);
  // The leases between a hub and its clusters end with their period, so the usage behind them cannot return.
  if (!table.drawn.has(row) && table.accounts.get(row) === undefined) {
    const after = budget.carryOver(before, isReset ? usedNow() : undefined, nowMs);
    const returned = after.used - usedNow();
    budget.skipped = after.skipped;
    if (after.extras !== budget.extras) setExtras(table, row, after.extras);
    table.chargeMore(row, returned);
    if (returned > 0) budget.allow(after.used, table.capacityOf(row));
  }
  return !isReset && budget.endMs !== endMs;
}

function beginNextPeriod(table: BucketTable, row: BucketIndex, nowMs: number): void {
  table.advanceSide(row, table.budgetOf(row), nowMs);
  if (!table.drawn.has(row)) return;
  // A new period starts with the full limit, so nothing is withheld.
  table.withheld[row] = 0;
  withholdUndrawn(table, row);
}

/** Resets a budget's usage to zero. Earlier reservations get no refund. Not valid for drawn budgets. */
export function restartBudget(table: BucketTable, row: BucketIndex, nowMs: number): void {
  setExtras(table, row, undefined);
  beginBudget(table, row, table.budgetOf(row).calendar, nowMs);
  table.put(row, LEVEL, table.capacityOf(row));
  table.forgetReserved(row);
}

/** The top-ups of a budget; undefined for other buckets. */
export function extrasOf(table: BucketTable, row: BucketIndex): Extras | undefined {
  return table.isBudget(row) ? table.budgetOf(row).extras : undefined;
}

/** Sets the top-ups that enlarge a budget until its period ends. Usage is unchanged. */
export function setExtras(table: BucketTable, row: BucketIndex, extras: Extras | undefined): void {
  const more = table.limitOf(row) + (extras?.units ?? 0) - table.capacityOf(row);
  table.budgetOf(row).extras = extras;
  table.put(row, CAPACITY, table.capacityOf(row) + more);
  table.chargeMore(row, -more);
  withholdUndrawn(table, row);
}

/** When a budget resets due to inactivity: see `IdleBudgets`. */
export function idleEndOf(table: BucketTable, row: BucketIndex): IdleEnd | undefined {
  return table.budgetOf(row).idleEnd;
}

/** Sets the value that {@link idleEndOf} returns. */
export function setIdleEnd(table: BucketTable, row: BucketIndex, end: IdleEnd | undefined): void {
  table.budgetOf(row).idleEnd = end;
}

/** The start of a budget's current period, in wall-clock time. */
export function periodStartMs(table: BucketTable, row: BucketIndex, nowMs: number): number {
  return periodAt(table.budgetOf(row).calendar, table.wallMs(nowMs)).startMs;
}

/** True if the bucket is a budget and the clock was set back during its current or previous period. */
export function wasSetBack(table: BucketTable, row: BucketIndex): boolean {
  return table.isBudget(row) && table.budgetOf(row).setBack !== undefined;
}

/** See `Budget.isMoved`. */
export function isPeriodMoved(table: BucketTable, row: BucketIndex): boolean {
  return table.isBudget(row) && table.budgetOf(row).isMoved;
}

/** Whether the reservation with this mark was made in the budget's current period. Always true for other buckets. */
export function isOfPeriod(table: BucketTable, row: BucketIndex, mark: number): boolean {
  return !table.isBudget(row) || mark >= table.at(row, FRESH_MARK);
}

/**
 * Charges an additional `amount` for an open reservation. The charge applies to the budget period in which the
 * reservation was made.
 */
export function chargeBudgetMore(table: BucketTable, row: BucketIndex, mark: number, amount: number): void {
  const isRunning = mark >= table.at(row, FRESH_MARK);
  const change = isRunning ? -amount : table.budgetOf(row).chargeMore(mark, amount);
  table.put(row, LEVEL, table.levelOf(row) + change);
}
