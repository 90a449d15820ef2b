// The rows of shared limits: an owner's bucket with leased units, and a sidecar's share or mirror of it. After
// `setLeased`, an owner's token bucket satisfies:
//
//   withheld = leased.held + the sum of the amounts passed to `withhold`
//   level   <= max(0, capacity - withheld)
//
// The bucket therefore never refills the capacity that is set aside for leased units. Otherwise those units could be
// spent twice. A share starts empty, and refills only at the rate that `setShare` gives it.
//
// Example: a full bucket of 100 refills 10 a second. A disconnected sidecar refills 3 a second, up to 30. So the owner's
// bucket refills 7 a second, up to 70. Together they never hold more than 100, or refill more than 10 a second.

import type { BucketIndex, BucketShape } from './bucket-shape.ts';
import { type BucketTable, type ExpectedUnits, FIELDS, type LeasedBucket } from './bucket-table.ts';
import { beginBudget } from './budget-rows.ts';

const { LEVEL, UPDATED_AT, CAPACITY, LIMIT, WINDOW, FRACTION } = FIELDS;

/**
 * The window length of a share. With this length, the share's limit is expressed in millionths of a unit per second.
 */
const MICRO_WINDOW_MS = 1e9;

/** The refill rate of a share, in thousandths of a unit per second, and its capacity. */
type ShareShape = { readonly milliPerS: number; readonly burst: number };

/**
 * Lowers a token bucket's refill ceiling by `amount`. This is needed because a sidecar may still spend units that were
 * deducted from the bucket. A negative `amount` raises the ceiling again. Does nothing for other kinds of bucket.
 */
export function withhold(table: BucketTable, row: BucketIndex, amount: number, nowMs: number): void {
  if (!table.isEven(row)) return;
  table.refill(row, nowMs);
  table.withheld[row] = (table.withheld[row] as number) + amount;
}

/** Records how much of a token bucket is leased. Units above the remaining capacity are lost. Refill it first. */
export function setLeased(table: BucketTable, row: BucketIndex, leased: LeasedBucket): void {
  table.put(row, LIMIT, leased.limit);
  table.withheld[row] = (table.withheld[row] as number) + leased.held - (table.leased.get(row)?.held ?? 0);
  table.leased.set(row, leased);
  table.put(row, LEVEL, table.levelOf(row) + Math.min(0, table.missingOf(row)));
}

/** Returns leased units to the bucket, up to its capacity. */
export function returnLeased(table: BucketTable, row: BucketIndex, units: number): void {
  table.put(row, LEVEL, table.levelOf(row) + Math.min(units, table.missingOf(row)));
  if (table.missingOf(row) <= 0) roundDown(table, row);
}

/** Discards the fractional unit of refill. Used when the bucket has just been full. */
export function roundDown(table: BucketTable, row: BucketIndex): void {
  table.put(row, FRACTION, 0);
}

/**
 * Configures the bucket as this sidecar's share, with the given rate and capacity. A new share starts empty. An
 * existing share retains its units, up to the new capacity.
 */
export function setShare(table: BucketTable, row: BucketIndex, part: ShareShape, nowMs: number): void {
  // A share that does not refill must retain enough capacity to accept refunds from all open calls.
  const staysWithoutRefill = table.shares.has(row) && table.at(row, LIMIT) === 0 && part.milliPerS === 0;
  if (table.shares.has(row)) table.refill(row, nowMs);
  else {
    if (table.budgetRows.delete(row)) table.sides[row] = undefined;
    table.put(row, LEVEL, 0);
    table.put(row, FRACTION, 0);
    table.put(row, UPDATED_AT, nowMs);
  }
  table.shares.add(row);
  table.put(row, CAPACITY, staysWithoutRefill ? Math.max(part.burst, table.capacityOf(row)) : part.burst);
  table.put(row, LIMIT, Math.floor(1_000 * part.milliPerS));
  table.put(row, WINDOW, MICRO_WINDOW_MS);
  if (!staysWithoutRefill) table.forgetReserved(row);
  table.forgiven.forget(row);
  table.put(row, LEVEL, Math.min(table.levelOf(row), part.burst));
  // The owner counts only the whole units that a share has refilled.
  if (part.milliPerS === 0) table.put(row, FRACTION, 0);
}

/**
 * Configures a gauge as this sidecar's share of a concurrency limit of `max`. Its level is the number of idle leased
 * slots. A new share starts with no slots and no open reservations.
 */
export function setSlotShare(table: BucketTable, row: BucketIndex, max: number): void {
  if (!table.shares.has(row)) table.put(row, LEVEL, 0);
  table.shares.add(row);
  table.put(row, CAPACITY, max);
}

/**
 * Records the rate at which the owner is expected to lease more units to this share. Reported waits are computed from
 * it.
 */
export function expectUnits(table: BucketTable, row: BucketIndex, expected: ExpectedUnits): void {
  table.expected.set(row, expected);
}

/** Ends a share. The bucket takes the given shape and reverts to mirroring the owner's bucket. */
export function endShare(
  table: BucketTable,
  row: BucketIndex,
  { capacity, limit, windowMs, calendar }: BucketShape,
): void {
  if (!table.shares.delete(row)) return;
  table.expected.delete(row);
  table.put(row, CAPACITY, capacity);
  table.put(row, LIMIT, limit);
  table.put(row, WINDOW, windowMs);
  table.put(row, FRACTION, 0);
  if (calendar !== undefined) beginBudget(table, row, calendar, table.at(row, UPDATED_AT));
}

/**
 * Copies the level that the owner has reported. Does nothing while this process has open reservations on the bucket.
 */
export function mirrorLevel(table: BucketTable, row: BucketIndex, level: number, nowMs: number): void {
  if (table.isOpen(row)) return;
  table.refill(row, nowMs);
  // A window bucket only tracks local charges, so reinitialize it.
  if (table.windowOf(row) !== undefined) table.begin(row, shapeOf(table, row));
  table.put(row, LEVEL, Math.min(level, table.capacityOf(row)));
}

/**
 * Makes this process enforce the bucket, starting from the level that the owner last reported. A gauge without open
 * reservations starts full instead, because calls in other sidecars would never release their units to this process.
 */
export function takeOver(table: BucketTable, row: BucketIndex): void {
  if (table.isGauge(row) && !table.isOpen(row)) table.put(row, LEVEL, table.capacityOf(row));
}

/** Returns the bucket's full configuration, including the part of the limit that is leased out. */
export function shapeOf(table: BucketTable, row: BucketIndex): BucketShape {
  const capacity = table.limitOf(row);
  const limit = table.leased.get(row)?.wholeLimit ?? table.at(row, LIMIT);
  const shape = { capacity, limit, windowMs: table.at(row, WINDOW) };
  if (table.isBudget(row)) return { ...shape, calendar: table.budgetOf(row).calendar };
  const side = table.windowOf(row)?.kind;
  return side === undefined ? shape : { ...shape, side };
}
