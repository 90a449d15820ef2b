// Creates buckets, applies edits of their limits, and decides when one may be evicted. An edit conserves usage:
//
//   usage = capacity - level + forgiven
//
// Example: a token bucket of 100 has used 80: level 20. Lowering its limit to 50 would put it 30 into debt, so 30 are
// forgiven: level 0. Raising the limit to 100 again counts them again: level 20.
//
// Invariant: only a bucket that equals a new one is forgettable, so an eviction resets no limit.

import type { BucketShape, Slot } from './bucket-shape.ts';
import { type BucketTable, FIELDS } from './bucket-table.ts';
import { beginBudget, extrasOf } from './budget-rows.ts';
import { setDrawn } from './chunk-rows.ts';

const { LEVEL, CAPACITY, LIMIT, WINDOW } = FIELDS;

/**
 * Adds a bucket that starts with `level` units, capped at its capacity. A drawn bucket (one that leases its units from
 * the hub) ignores `level` and starts with no units and no usage, because only the hub knows the key's balance.
 */
export function allocateBucket(table: BucketTable, shape: BucketShape, level: number, nowMs: number): Slot {
  const slot = table.addRow(shape, shape.isDrawn ? shape.capacity : level, nowMs);
  if (shape.calendar !== undefined) beginBudget(table, slot, shape.calendar, nowMs);
  if (shape.isDrawn) setDrawn(table, slot, true);
  return slot;
}

/**
 * True if the bucket can be evicted: it is full and no reservation can change it, so it is equivalent to a new bucket.
 */
export function isForgettable(table: BucketTable, slot: Slot, nowMs: number): boolean {
  if (table.isOpen(slot) || table.shares.has(slot) || extrasOf(table, slot) !== undefined) return false;
  if ((table.chunks.get(slot) ?? table.accounts.get(slot)) !== undefined) return false;
  // A recreated budget could grant the same period's amount a second time.
  if (table.isBudget(slot) && table.budgetOf(slot).doubtsClock(nowMs)) return false;
  table.refill(slot, nowMs);
  const isFull = table.levelOf(slot) + table.undrawnOf(slot) >= table.capacityOf(slot);
  return isFull && table.forgiven.of(slot, table.at(slot, WINDOW)) === 0;
}

/**
 * Applies a new configuration to a bucket. Usage (capacity - level) is preserved, except that lowering the limit never
 * puts a token bucket into debt.
 */
export function reshapeBucket(table: BucketTable, slot: Slot, shape: BucketShape, nowMs: number): void {
  // A leased share is configured by the limit's owner, not by the local policy.
  if (table.shares.has(slot)) return;
  if (table.at(slot, WINDOW) !== shape.windowMs) {
    throw new Error(`cannot change the window of bucket ${slot}`);
  }
  table.refill(slot, nowMs);
  const more = shape.capacity - table.limitOf(slot);
  if (shape.calendar !== undefined) {
    const limit = { before: table.limitOf(slot), now: shape.capacity };
    table.budgetOf(slot).reshape(shape.calendar, limit);
  }
  table.put(slot, CAPACITY, table.capacityOf(slot) + more);
  table.put(slot, LIMIT, shape.limit);
  const leased = table.leased.get(slot);
  if (leased !== undefined) table.leased.set(slot, { ...leased, wholeLimit: shape.limit });
  const isOther = table.windowOf(slot)?.kind !== shape.side;
  const takenBack = table.forgiven.takeBack(slot, isOther ? Number.POSITIVE_INFINITY : more, shape.windowMs);
  table.put(slot, LEVEL, table.levelOf(slot) + more - takenBack);
  if (isOther) table.begin(slot, shape);
  else if (table.isEven(slot)) forgiveDebt(table, slot, -more);
  if (table.isBudget(slot)) setDrawn(table, slot, shape.isDrawn === true);
}

/** Forgives up to `most` units of a token bucket's debt. Earlier reservations then get no refund. */
export function forgiveDebt(table: BucketTable, slot: Slot, most: number): void {
  const units = Math.min(most, -table.levelOf(slot));
  if (units <= 0) return;
  table.forgiven.add(slot, units, table.at(slot, WINDOW));
  table.put(slot, LEVEL, table.levelOf(slot) + units);
  table.forgetReserved(slot);
}
