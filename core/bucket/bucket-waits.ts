// How long a call must wait for the units of a bucket. These functions have no side effects.

import type { Slot } from './bucket-shape.ts';
import { type BucketTable, FIELDS } from './bucket-table.ts';
import { msToRefill } from './refill.ts';
import type { WindowRoom } from './window-room.ts';

const { LIMIT, WINDOW, FRACTION } = FIELDS;

/** Milliseconds until the period ends; Infinity for a budget that never resets. */
export function periodLeftMs(table: BucketTable, slot: Slot, nowMs: number): number {
  const endMs = table.periodEndMs(slot);
  if (endMs === Number.MAX_SAFE_INTEGER) return Number.POSITIVE_INFINITY;
  return Math.max(1, Math.ceil(endMs - table.wallMs(nowMs)));
}

/**
 * Integer milliseconds until the bucket has `amount` units, assuming no other charges; Infinity if it never will.
 * Refill the bucket first.
 */
export function waitMsFor(table: BucketTable, slot: Slot, amount: number, nowMs: number): number {
  const missing = amount - table.levelOf(slot);
  if (missing <= 0) return 0;
  const side = table.sides[slot];
  if (side !== undefined) return side.waitMs(table.rowOf(slot), amount, nowMs);
  // The bucket is a share of a budget.
  if (table.periodEndMs(slot) > 0) return periodLeftMs(table, slot, nowMs);
  const limit = refillLimit(table, slot);
  if (limit === 0 || amount > table.capacityOf(slot)) return Number.POSITIVE_INFINITY;
  return msToRefill({ limit, windowMs: table.at(slot, WINDOW) }, missing, table.at(slot, FRACTION));
}

/** The time to refill `amount` units, in fractional milliseconds; Infinity if the rate is 0. Not valid for budgets. */
export function refillMsFor(table: BucketTable, slot: Slot, amount: number): number {
  const limit = refillLimit(table, slot);
  return limit === 0 ? Number.POSITIVE_INFINITY : (amount * table.at(slot, WINDOW)) / limit;
}

/**
 * The time at which the level was 0, extrapolated from the refill rate; after `nowMs` if the bucket is in debt. In
 * fractional milliseconds; -Infinity at a rate of 0. Refill the bucket first.
 */
export function emptyAtMs(table: BucketTable, slot: Slot, nowMs: number): number {
  const held = table.levelOf(slot) * table.at(slot, WINDOW) + table.at(slot, FRACTION);
  const limit = table.at(slot, LIMIT);
  return limit === 0 ? Number.NEGATIVE_INFINITY : nowMs - held / limit;
}

/**
 * When the used units of a window log or session set become available again, as of the last refill; undefined for other
 * kinds.
 */
export function roomOf(table: BucketTable, slot: Slot): WindowRoom | undefined {
  return table.windowOf(slot)?.roomOf(table.rowOf(slot));
}

/**
 * The refill rate used to compute waits. For a leased bucket it is at least a tenth of the total rate, because the
 * owner reclaims that much as soon as a call needs it.
 */
function refillLimit(table: BucketTable, slot: Slot): number {
  const leased = table.leased.get(slot);
  const tenth = leased === undefined ? 0 : Math.ceil(leased.wholeLimit / 10);
  return Math.max(
    table.at(slot, LIMIT),
    tenth,
    Math.ceil(1_000 * (table.expected.get(slot)?.milliPerS ?? 0)),
  );
}
