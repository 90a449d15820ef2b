// Converts between the level of a bucket and its saved usage, from an earlier run or from another process:
//
//   saved usage   = capacity - undrawn - level - leased.aside + forgiven
//   resumed level = capacity - undrawn - (saved usage - units regained since, by the wall clock)
//
// Example: a bucket of 60 refills 1 a second. At level 20 it saves a usage of 40. A process that resumes it 15 seconds
// later counts 25 as used, and starts at level 35.

import { forgiveDebt } from './bucket-lifecycle.ts';
import type { BucketIndex } from './bucket-shape.ts';
import { type BucketTable, FIELDS } from './bucket-table.ts';
import { expectReset, setExtras, setIdleEnd, wasSetBack } from './budget-rows.ts';
import { setAccounts, setChunk } from './chunk-rows.ts';
import { returnLeased, shapeOf } from './lease-rows.ts';
import { needOf, recordBudgetNeed } from './needs.ts';
import { regained, type SavedUsage } from './saved-usage.ts';

const { LEVEL, WINDOW, FRACTION } = FIELDS;

/** The usage of a budget by other processes: see `chargeExternalUsage`. */
type ExternalUsage = {
  readonly before: SavedUsage | undefined;
  readonly saved: SavedUsage | undefined;
  readonly held: number | undefined;
  readonly margin?: number | undefined;
};

/** Returns the bucket's current usage in its persisted form. Refill the bucket first. */
export function usageOf(table: BucketTable, row: BucketIndex, nowMs: number): SavedUsage {
  const capacity = table.capacityOf(row) - table.undrawnOf(row);
  const used = capacity - table.levelOf(row) - (table.leased.get(row)?.aside ?? 0);
  const wallMs = table.wallMs(nowMs);
  if (table.isBudget(row)) {
    const { endMs, lowered, extras, idleEnd, setBack, skipped } = table.budgetOf(row);
    const [chunk, accounts] = [table.chunks.get(row), table.accounts.get(row)];
    const mostAllowed = table.drawn.has(row) ? capacity : table.limitOf(row) + lowered;
    const needed = needOf(table, row, nowMs);
    const usage = {
      used,
      wallMs,
      mostAllowed,
      periodEndMs: endMs,
      ...(needed !== undefined && { needed }),
    };
    const isPlain = (extras ?? idleEnd ?? setBack ?? skipped ?? chunk ?? accounts) === undefined;
    return isPlain ? usage : { ...usage, extras, idleEnd, setBack, skipped, chunk, accounts };
  }
  const forgiven = table.forgiven.of(row, table.at(row, WINDOW));
  return { used: used + forgiven, wallMs, mostAllowed: capacity + forgiven, periodEndMs: 0 };
}

/** Returns the saved usage minus the units regained since it was saved, by wall-clock time. */
export function usedSince(table: BucketTable, row: BucketIndex, saved: SavedUsage, nowMs: number): number {
  const wallMs = table.wallMs(nowMs);
  return (
    table.sides[row]?.usedSince(saved, table.limitOf(row), wallMs) ??
    Math.max(0, saved.used - regained(saved, shapeOf(table, row), wallMs).units)
  );
}

/** True if `saved` is out of date, meaning that a process restored from it would lose later charges. */
export function isStale(table: BucketTable, row: BucketIndex, saved: SavedUsage, nowMs: number): boolean {
  return table.sides[row]?.isStale(saved, table.wallMs(nowMs)) === true;
}

/**
 * True if the clock was set back and the budget's period end differs from the saved one. The new end must be saved even
 * if no call is made. Otherwise every later process would move the end again, based on its own current period, and the
 * budget would never reset.
 */
export function isMoved(table: BucketTable, row: BucketIndex, saved: SavedUsage): boolean {
  return wasSetBack(table, row) && saved.periodEndMs !== table.periodEndMs(row);
}

/** Restores usage that an earlier run, or another process, has saved. */
export function resumeUsage(table: BucketTable, row: BucketIndex, saved: SavedUsage, nowMs: number): void {
  const capacity = table.limitOf(row);
  // Restore the period first, because after a calendar change the saved period may appear to have ended early.
  if (table.isBudget(row)) {
    table.budgetOf(row).resume(saved, capacity, nowMs);
    expectReset(table, table.budgetOf(row));
  }
  const used = usedSince(table, row, saved, nowMs);
  if (table.isBudget(row)) adoptSaved(table, row, saved, nowMs);
  table.put(row, LEVEL, table.capacityOf(row) - table.undrawnOf(row) - used);
  if (table.isEven(row)) forgiveDebt(table, row, Math.max(0, saved.mostAllowed - capacity));
  if (table.sides[row] === undefined && used > 0)
    table.put(row, FRACTION, regained(saved, shapeOf(table, row), table.wallMs(nowMs)).part);
}

/**
 * Charges a budget for what other processes have spent: the difference between the snapshots `before` and `saved`.
 * `held` is the amount that their open calls may still refund, or undefined if they have no open calls. `margin` is what
 * those calls may cost in addition (margins.ts). Returns true if anything changed.
 */
export function chargeExternalUsage(
  table: BucketTable,
  row: BucketIndex,
  { before, saved, held, margin = 0 }: ExternalUsage,
  nowMs: number,
): boolean {
  const usedOf = (usage: SavedUsage | undefined): number =>
    usage === undefined ? 0 : usedSince(table, row, usage, nowMs);
  const used = usedOf(saved) - usedOf(before);
  const capacity = table.capacityOf(row);
  adoptSaved(table, row, saved, nowMs);
  if (used > 0) table.chargeMore(row, used);
  else returnLeased(table, row, -used);
  const heldBefore = table.heldElsewhere.get(row);
  if (held === undefined) table.heldElsewhere.delete(row);
  else table.heldElsewhere.set(row, held);
  const marginBefore = table.margins.elsewhere.get(row) ?? 0;
  table.margins.elsewhere.set(row, margin);
  return used !== 0 || held !== heldBefore || margin !== marginBefore || capacity !== table.capacityOf(row);
}

/** True if a call from the budget's current period is still open, in this process or another. */
export function isSpending(table: BucketTable, row: BucketIndex): boolean {
  return table.isSpendingHere(row) || table.heldElsewhere.has(row);
}

/** Copies the top-ups, skipped usage, need, idle expiry, chunk and accounts of a budget from its saved usage. */
function adoptSaved(
  table: BucketTable,
  row: BucketIndex,
  saved: SavedUsage | undefined,
  nowMs: number,
): void {
  const isRunning = saved !== undefined && table.budgetOf(row).isRunning(saved, table.wallMs(nowMs));
  if (saved === undefined || (saved.chunk ?? saved.accounts) !== undefined)
    setExtras(table, row, isRunning ? saved.extras : undefined);
  else adoptCarried(table, row, saved, nowMs);
  if (isRunning && saved.needed !== undefined)
    recordBudgetNeed(table, row, saved.needed, table.capacityOf(row) - saved.used);
  setIdleEnd(table, row, saved?.idleEnd);
  setChunk(table, row, saved?.chunk);
  setAccounts(table, row, saved?.accounts);
}

/** Copies what a budget's saved usage carries into the current period, apart from the usage itself. */
function adoptCarried(table: BucketTable, row: BucketIndex, saved: SavedUsage, nowMs: number): void {
  const budget = table.budgetOf(row);
  const isRunning = budget.isRunning(saved, table.wallMs(nowMs));
  const debt = isRunning ? undefined : usedSince(table, row, saved, nowMs);
  const { used, extras, skipped } = budget.carryOver(saved, debt, nowMs);
  budget.skipped = skipped;
  setExtras(table, row, extras);
  // Usage that has returned was allowed at its time, so it leaves no debt, whichever process has added it.
  if (isRunning && used > saved.used) budget.allow(used, table.capacityOf(row));
  else if (isRunning && saved.setBack !== undefined) budget.allow(saved.mostAllowed, table.limitOf(row));
}
