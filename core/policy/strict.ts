// Implements strict rates, which allow at most their limit in any sliding window. Small limits log each call. Larger
// limits use a token bucket of size c that refills limit - c per window, so no window allows more than c + (limit - c).

import { UNIT_TABLE, type Unit } from '../call/unit.ts';
import type { Rate } from './policy.ts';

/** The largest limit that is enforced with a sliding window log. */
export const MOST_LOGGED = 100;

/** The bucket holds at least 1 / PARTS of the limit. */
const PARTS = 5;

/** Whether a strict limit of this size is enforced with a sliding window log rather than a token bucket. */
export function isLogged(unit: Unit, limit: number): boolean {
  return UNIT_TABLE[unit].measure === 'count' && limit <= MOST_LOGGED;
}

/** The algorithm that keeps every window within the rate's limit; undefined if a window may allow more. */
export function capOf(unit: Unit, { limit, strict, impliedCap }: Rate): Rate['impliedCap'] {
  if (!strict) return impliedCap;
  return isLogged(unit, limit) ? 'Log' : 'Bucket';
}

/** The minimum bucket size for a strict rate that uses a token bucket, rounded up. */
export function leastStrictBucket(limit: number): number {
  return Math.ceil(limit / PARTS);
}
