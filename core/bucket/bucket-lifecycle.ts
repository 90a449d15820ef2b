// Creates buckets, applies limit changes to them, and decides when a bucket may be evicted. An edit conserves usage:
//
//   usage = capacity - level + forgiven
//
// Example: a token bucket of 100 has used 80: level 20. Lowering its limit to 50 would put it 30 into debt, so 30 are
// forgiven: level 0. Raising the limit to 100 again counts them again: level 20.
//
// Invariant: a bucket may be evicted only if it is equivalent to a new one, so eviction never resets a limit.

import type { BucketIndex, BucketShape } from './bucket-shape.ts';
import { type BucketTable, FIELDS } from './bucket-table.ts';
import { beginBudget, extrasOf } from './budget-rows.ts';
import { setDrawn } from './chunk-rows.ts';

const { LEVEL, CAPACITY, LIMIT, WINDOW } = FIELDS;

/**
 * Adds a bucket that starts with `level` units, capped at its capacity. A "drawn" bucket, which leases its units from
 * the hub, ignores `level`. It starts with no units and no usage, because only the hub knows the key's balance.
 */
export function allocateBucket(
  table: BucketTable,
  shape: BucketShape,
  level: number,
  nowMs: number,
): BucketIndex {
  const row = table.addRow(shape, shape.isDrawn ? shape.capacity : level, nowMs);
  if (shape.calendar !== undefined) beginBudget(table, row, shape.calendar, nowMs);
  if (shape.isDrawn) setDrawn(table, row, true);
  return row;
}

/**
 * True if the bucket can be evicted: it is full and no reservation can change it, so it is equivalent to a new bucket.
 */
export function isForgettable(table: BucketTable, row: BucketIndex, nowMs: number): boolean {
  if (table.isOpen(row) || table.shares.has(row) || extrasOf(table, row) !== undefined) return false;
  if ((table.chunks.get(row) ?? table.accounts.get(row)) !== undefined) return false;
  // Keep a budget while the clock is unreliable, because a recreated budget could grant the same period's amount a
  // second time.
  if (table.isBudget(row) && table.budgetOf(row).isClockSuspect(nowMs)) return false;
  table.refill(row, nowMs);
  const isFull = table.levelOf(row) + table.undrawnOf(row) >= table.capacityOf(row);
  return isFull && table.forgiven.of(row, table.at(row, WINDOW)) === 0;
}

/**
 * Applies a new configuration to a bucket. Usage (capacity - level) is preserved, except that lowering the limit never
 * puts a token bucket into debt.
 */
export function reshapeBucket(table: BucketTable, row: BucketIndex, shape: BucketShape, nowMs: number): void {
  // A leased share is configured by the limit's owner, not by the local policy.
  if (table.shares.has(row)) return;
  if (table.at(row, WINDOW) !== shape.windowMs) {
    throw new Error(`cannot change the window of bucket ${row}`);
  }
  table.refill(row, nowMs);
  const more = shape.capacity - table.limitOf(row);
  if (shape.calendar !== undefined) {
    const limit = { before: table.limitOf(row), now: shape.capacity };
    table.budgetOf(row).reshape(shape.calendar, limit);
  }
  table.put(row, CAPACITY, table.capacityOf(row) + more);
  table.put(row, LIMIT, shape.limit);
  const leased = table.leased.get(row);
  if (leased !== undefined) table.leased.set(row, { ...leased, wholeLimit: shape.limit });
  const isOther = table.windowOf(row)?.kind !== shape.side;
  const takenBack = table.forgiven.reinstate(row, isOther ? Number.POSITIVE_INFINITY : more, shape.windowMs);
  table.put(row, LEVEL, table.levelOf(row) + more - takenBack);
  if (isOther) table.begin(row, shape);
  else if (table.isEven(row)) forgiveDebt(table, row, -more);
  if (table.isBudget(row)) setDrawn(table, row, shape.isDrawn === true);
}

/** Forgives up to `most` units of a token bucket's debt. Earlier reservations then get no refund. */
export function forgiveDebt(table: BucketTable, row: BucketIndex, most: number): void {
  const units = Math.min(most, -table.levelOf(row));
  if (units <= 0) return;
  table.forgiven.add(row, units, table.at(row, WINDOW));
  table.put(row, LEVEL, table.levelOf(row) + units);
  table.forgetReserved(row);
}
