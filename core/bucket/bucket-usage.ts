// Converts between the level of a bucket and its saved usage, from an earlier run or from another process:
//
//   saved usage   = capacity - undrawn - level - leased.aside + forgiven
//   resumed level = capacity - undrawn - (saved usage - units regained since, by the wall clock)
//
// Example: a bucket of 60 refills 1 a second. At level 20 it saves a usage of 40. A process that resumes it 15 seconds
// later counts 25 as used, and starts at level 35.

import { forgiveDebt } from './bucket-lifecycle.ts';
import type { Slot } from './bucket-shape.ts';
import { type BucketTable, FIELDS } from './bucket-table.ts';
import { expectReset, setExtras, setIdleEnd } from './budget-rows.ts';
import { setAccounts, setChunk } from './chunk-rows.ts';
import { giveBack, shapeOf } from './lease-rows.ts';
import { regained, type SavedUse } from './saved-use.ts';

const { LEVEL, WINDOW, FRACTION } = FIELDS;

/** The usage of a budget by other processes: see `useElsewhere`. */
type ElsewhereUse = {
  readonly before: SavedUse | undefined;
  readonly saved: SavedUse | undefined;
  readonly held: number | undefined;
};

/** Returns the bucket's current usage in its persisted form. Refill the bucket first. */
export function useOf(table: BucketTable, slot: Slot, nowMs: number): SavedUse {
  const capacity = table.capacityOf(slot) - table.undrawnOf(slot);
  const used = capacity - table.levelOf(slot) - (table.leased.get(slot)?.aside ?? 0);
  const wallMs = table.wallMs(nowMs);
  if (table.isBudget(slot)) {
    const { endMs, lowered, extras, idleEnd, setBack } = table.budgetOf(slot);
    const [chunk, accounts] = [table.chunks.get(slot), table.accounts.get(slot)];
    const mostAllowed = table.drawn.has(slot) ? capacity : table.limitOf(slot) + lowered;
    const use = { used, wallMs, mostAllowed, periodEndMs: endMs };
    const isPlain = (extras ?? idleEnd ?? setBack ?? chunk ?? accounts) === undefined;
    return isPlain ? use : { ...use, extras, idleEnd, setBack, chunk, accounts };
  }
  const forgiven = table.forgiven.of(slot, table.at(slot, WINDOW));
  return { used: used + forgiven, wallMs, mostAllowed: capacity + forgiven, periodEndMs: 0 };
}

/** Returns the saved usage minus the units regained since it was saved, by wall-clock time. */
export function usedSince(table: BucketTable, slot: Slot, saved: SavedUse, nowMs: number): number {
  const wallMs = table.wallMs(nowMs);
  return (
    table.sides[slot]?.usedSince(saved, table.limitOf(slot), wallMs) ??
    Math.max(0, saved.used - regained(saved, shapeOf(table, slot), wallMs).units)
  );
}

/** True if `saved` is out of date: a process restored from it would lose later charges. */
export function isStale(table: BucketTable, slot: Slot, saved: SavedUse, nowMs: number): boolean {
  return table.sides[slot]?.isStale(saved, table.wallMs(nowMs)) === true;
}

/** Restores usage that an earlier run, or another process, has saved. */
export function resumeUsage(table: BucketTable, slot: Slot, saved: SavedUse, nowMs: number): void {
  const capacity = table.limitOf(slot);
  // Restore the period first, because after a calendar change the saved period may appear to have ended early.
  if (table.isBudget(slot)) {
    table.budgetOf(slot).resume(saved, capacity, nowMs);
    expectReset(table, table.budgetOf(slot));
  }
  const used = usedSince(table, slot, saved, nowMs);
  if (table.isBudget(slot)) adoptSaved(table, slot, saved, nowMs);
  table.put(slot, LEVEL, table.capacityOf(slot) - table.undrawnOf(slot) - used);
  if (table.isEven(slot)) forgiveDebt(table, slot, Math.max(0, saved.mostAllowed - capacity));
  if (table.sides[slot] === undefined && used > 0)
    table.put(slot, FRACTION, regained(saved, shapeOf(table, slot), table.wallMs(nowMs)).part);
}

/**
 * Charges a budget for what other processes have spent: the difference between the snapshots `before` and `saved`.
 * `held` is the amount that their open calls may still refund, or undefined if they have no open calls. Returns true if
 * anything changed.
 */
export function useElsewhere(
  table: BucketTable,
  slot: Slot,
  { before, saved, held }: ElsewhereUse,
  nowMs: number,
): boolean {
  const usedOf = (use: SavedUse | undefined): number =>
    use === undefined ? 0 : usedSince(table, slot, use, nowMs);
  const used = usedOf(saved) - usedOf(before);
  const capacity = table.capacityOf(slot);
  adoptSaved(table, slot, saved, nowMs);
  if (used > 0) table.chargeMore(slot, used);
  else giveBack(table, slot, -used);
  const heldBefore = table.heldElsewhere.get(slot);
  if (held === undefined) table.heldElsewhere.delete(slot);
  else table.heldElsewhere.set(slot, held);
  return used !== 0 || held !== heldBefore || capacity !== table.capacityOf(slot);
}

/** True if a budget has an open call of its current period, here or in another process. */
export function isSpending(table: BucketTable, slot: Slot): boolean {
  return table.isSpendingHere(slot) || table.heldElsewhere.has(slot);
}

/** Copies the top-ups, idle expiry, chunk and accounts of a budget from its saved usage. */
function adoptSaved(table: BucketTable, slot: Slot, saved: SavedUse | undefined, nowMs: number): void {
  const isRunning = saved !== undefined && table.budgetOf(slot).isRunning(saved, table.wallMs(nowMs));
  setExtras(table, slot, isRunning ? saved.extras : undefined);
  setIdleEnd(table, slot, saved?.idleEnd);
  setChunk(table, slot, saved?.chunk);
  setAccounts(table, slot, saved?.accounts);
}
