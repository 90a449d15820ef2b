// What makes a rate strict: never more than its limit in any window, wherever that begins. Small counts are logged call by
// call. For anything larger a bucket does it that holds a part c of the limit and earns the rest in one window: in no
// window is more admitted than c + (limit - c).

import type { Unit } from '../call/unit.ts';

/** Units of which every call costs one. */
const COUNTED: ReadonlySet<Unit> = new Set(['Requests', 'ToolCalls']);

/** The largest limit whose calls are logged one by one. */
export const MOST_LOGGED = 100;

/** The bucket holds at least this share of the limit: one part of so many. */
const PARTS = 5;

/** Is a strict limit of so many steps kept by a log? */
export function isLogged(unit: Unit, limit: number): boolean {
  return COUNTED.has(unit) && limit <= MOST_LOGGED;
}

/** The least size of the bucket of a strict rate that is not logged, in steps; rounded up. */
export function leastStrictBucket(limit: number): number {
  return Math.ceil(limit / PARTS);
}
