// How a strict rate allows no more than its limit in any window, whenever that begins. Small counts are logged call by
// call. Larger limits use a bucket of size c that refills limit - c per window. So no window allows more than c +
// (limit - c).

import type { Unit } from '../call/unit.ts';

/** Units in which every call costs exactly one. */
const COUNTED: ReadonlySet<Unit> = new Set(['Requests', 'ToolCalls']);

/** The largest limit whose calls are logged one by one. */
export const MOST_LOGGED = 100;

/** The bucket holds at least 1 / PARTS of the limit. */
const PARTS = 5;

/** Whether a strict limit of this size, in steps, is logged call by call. */
export function isLogged(unit: Unit, limit: number): boolean {
  return COUNTED.has(unit) && limit <= MOST_LOGGED;
}

/** The smallest bucket of a strict rate that is not logged, in steps, rounded up. */
export function leastStrictBucket(limit: number): number {
  return Math.ceil(limit / PARTS);
}
