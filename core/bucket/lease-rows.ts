// The rows of shared limits: an owner's bucket with leased units, and a sidecar's share or mirror of it. After
// `setLeased`, an owner's token bucket satisfies:
//
//   withheld = leased.held + the sum of the amounts passed to `withhold`
//   level   <= max(0, capacity - withheld)
//
// So it never refills into the room of leased units, which could otherwise be spent twice. A share starts empty, and
// refills only at the rate that `setShare` gives it.
//
// Example: a full bucket of 100 refills 10 a second. A disconnected sidecar refills 3 a second, up to 30. So the owner's
// bucket refills 7 a second, up to 70. Together they never hold more than 100, or refill more than 10 a second.

import type { BucketShape, Slot } from './bucket-shape.ts';
import { type BucketTable, type ExpectedUnits, FIELDS, type LeasedBucket } from './bucket-table.ts';
import { beginBudget } from './budget-rows.ts';

const { LEVEL, UPDATED_AT, CAPACITY, LIMIT, WINDOW, FRACTION } = FIELDS;

/** The window of a share, chosen so that its limit is expressed in millionths of a unit per second. */
const MICRO_WINDOW_MS = 1e9;

/** The refill rate of a share, in thousandths of a unit per second, and its capacity. */
type ShareShape = { readonly milliPerS: number; readonly burst: number };

/**
 * Lowers the level to which a token bucket can refill by `amount`, because a sidecar may still spend units that were
 * deducted from it. A negative `amount` reverses this. A no-op for other kinds of bucket.
 */
export function withhold(table: BucketTable, slot: Slot, amount: number, nowMs: number): void {
  if (!table.isEven(slot)) return;
  table.refill(slot, nowMs);
  table.withheld[slot] = (table.withheld[slot] as number) + amount;
}

/** Records how much of a token bucket is leased. Units above the remaining capacity are lost. Refill it first. */
export function setLeased(table: BucketTable, slot: Slot, leased: LeasedBucket): void {
  table.put(slot, LIMIT, leased.limit);
  table.withheld[slot] = (table.withheld[slot] as number) + leased.held - (table.leased.get(slot)?.held ?? 0);
  table.leased.set(slot, leased);
  table.put(slot, LEVEL, table.levelOf(slot) + Math.min(0, table.missingOf(slot)));
}

/** Returns leased units to the bucket, up to its capacity. */
export function giveBack(table: BucketTable, slot: Slot, units: number): void {
  table.put(slot, LEVEL, table.levelOf(slot) + Math.min(units, table.missingOf(slot)));
  if (table.missingOf(slot) <= 0) roundDown(table, slot);
}

/** Discards the fractional unit of refill. Used when the bucket has just been full. */
export function roundDown(table: BucketTable, slot: Slot): void {
  table.put(slot, FRACTION, 0);
}

/**
 * Configures the bucket as this sidecar's share, with the given rate and capacity. A new share starts empty. An
 * existing share retains its units, up to the new capacity.
 */
export function setShare(table: BucketTable, slot: Slot, part: ShareShape, nowMs: number): void {
  // A share that does not refill must retain enough capacity to accept refunds from all open calls.
  const staysWithoutRefill = table.shares.has(slot) && table.at(slot, LIMIT) === 0 && part.milliPerS === 0;
  if (table.shares.has(slot)) table.refill(slot, nowMs);
  else {
    if (table.budgetSlots.delete(slot)) table.sides[slot] = undefined;
    table.put(slot, LEVEL, 0);
    table.put(slot, FRACTION, 0);
    table.put(slot, UPDATED_AT, nowMs);
  }
  table.shares.add(slot);
  table.put(slot, CAPACITY, staysWithoutRefill ? Math.max(part.burst, table.capacityOf(slot)) : part.burst);
  table.put(slot, LIMIT, Math.floor(1_000 * part.milliPerS));
  table.put(slot, WINDOW, MICRO_WINDOW_MS);
  if (!staysWithoutRefill) table.forgetReserved(slot);
  table.forgiven.forget(slot);
  table.put(slot, LEVEL, Math.min(table.levelOf(slot), part.burst));
  // The owner counts only the whole units that a share has refilled.
  if (part.milliPerS === 0) table.put(slot, FRACTION, 0);
}

/**
 * Configures a gauge as this sidecar's share of a concurrency limit of `max`. Its level is the number of idle leased
 * slots. A new share starts with no slots and no open reservations.
 */
export function setSlotShare(table: BucketTable, slot: Slot, max: number): void {
  if (!table.shares.has(slot)) table.put(slot, LEVEL, 0);
  table.shares.add(slot);
  table.put(slot, CAPACITY, max);
}

/**
 * Records the rate at which the owner is expected to lease more units to this share. Reported waits are computed from
 * it.
 */
export function expectUnits(table: BucketTable, slot: Slot, expected: ExpectedUnits): void {
  table.expected.set(slot, expected);
}

/** Ends a share. The bucket takes the given shape and reverts to mirroring the owner's bucket. */
export function endShare(
  table: BucketTable,
  slot: Slot,
  { capacity, limit, windowMs, calendar }: BucketShape,
): void {
  if (!table.shares.delete(slot)) return;
  table.expected.delete(slot);
  table.put(slot, CAPACITY, capacity);
  table.put(slot, LIMIT, limit);
  table.put(slot, WINDOW, windowMs);
  table.put(slot, FRACTION, 0);
  if (calendar !== undefined) beginBudget(table, slot, calendar, table.at(slot, UPDATED_AT));
}

/** Copies the level that the owner has reported. Does nothing while the bucket has open reservations here. */
export function mirrorLevel(table: BucketTable, slot: Slot, level: number, nowMs: number): void {
  if (table.isOpen(slot)) return;
  table.refill(slot, nowMs);
  // A window bucket only tracks local charges, so reinitialize it.
  if (table.windowOf(slot) !== undefined) table.begin(slot, shapeOf(table, slot));
  table.put(slot, LEVEL, Math.min(level, table.capacityOf(slot)));
}

/**
 * This process enforces the bucket from now on, starting at the mirrored level. A gauge without open reservations
 * starts full instead, because the calls of other sidecars would never release their units here.
 */
export function takeOver(table: BucketTable, slot: Slot): void {
  if (table.isGauge(slot) && !table.isOpen(slot)) table.put(slot, LEVEL, table.capacityOf(slot));
}

/** The whole limit that the bucket enforces, including what is leased. */
export function shapeOf(table: BucketTable, slot: Slot): BucketShape {
  const capacity = table.limitOf(slot);
  const limit = table.leased.get(slot)?.wholeLimit ?? table.at(slot, LIMIT);
  const shape = { capacity, limit, windowMs: table.at(slot, WINDOW) };
  if (table.isBudget(slot)) return { ...shape, calendar: table.budgetOf(slot).calendar };
  const side = table.windowOf(slot)?.kind;
  return side === undefined ? shape : { ...shape, side };
}
