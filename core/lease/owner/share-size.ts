// How much of a bucket a sidecar holds, and how much it leaves to others.

import { SLACK, UNREPORTED_PART } from '../protocol/share-messages.ts';
import { refilledIn, type SharedLimit } from '../protocol/shared-limit.ts';

/** Of all that is not spent so much is leased, and at least this part of the bucket. */
const LEASED = 0.9;
const LEAST_LEASED = 0.25;
/** What a sidecar holds of a rate is lost with it. Of a slow one all hold a quarter at most, or what refills in this time, or a 64th. */
const LEASED_REFILL_MS = 6 * 3_600_000;
/** What is kept for others comes back within this time. */
const KEPT_MS = 60_000;
/** A sidecar that was denied asks again after this time at the latest. */
export const MOST_DENIED_MS = 15_000;

/** Units that all sidecars together should hold, when so many are not spent. */
export function leasable(limit: SharedLimit, left: number): number {
  if (limit.isBudget) return LEAST_LEASED * left;
  const quarter = LEAST_LEASED * limit.burst;
  if (!limit.isSlow) return Math.max(LEASED * left, quarter);
  return Math.min(quarter, Math.max(limit.burst * UNREPORTED_PART, refilledIn(limit, LEASED_REFILL_MS)));
}

/** The most that all sidecars together hold of leases, beside what they have refilled by themselves in this time. */
export function heldBeside(limit: SharedLimit, silentMs: number): number {
  return Math.min(limit.burst - refilledIn(limit, silentMs), SLACK * leasable(limit, limit.burst));
}

/** A call of one sidecar among others. */
export type Contest = {
  readonly units: number;
  /** What the sidecar had lately and holds, as a part of all that the limit gives in that time. */
  readonly usedPart: number;
  /** Units that the others hold. */
  readonly othersHold: number;
  /** Since the bucket was empty for a new owner. */
  readonly refilledMs: number;
};

/**
 * Where calls do not wait in a queue, who had much leaves up to two fifths of the bucket to those who had less, but no more than comes back within a
 * minute: the last units of a slow limit are for whoever wants them. What the others hold already counts.
 */
export function keptForOthers(
  limit: SharedLimit,
  { units, usedPart, othersHold, refilledMs }: Contest,
): number {
  const most = Math.min(Math.max(0, (limit.burst - units) / 2), refilledIn(limit, KEPT_MS));
  const kept = Math.min(0.4 * refilledIn(limit, refilledMs) * usedPart ** 0.25, most);
  return Math.max(0, Math.floor(kept - Math.max(0, othersHold - limit.burst / 5)));
}

/** For how long a sidecar denies by itself: until `missing` units have refilled, and its `share` has come in at the pace of its `part`. */
export function deniedMs(
  { perMs, fillMs }: SharedLimit,
  { missing, share, part }: { readonly missing: number; readonly share: number; readonly part: number },
): number {
  return Math.floor(Math.min(Math.max(missing, share / part) / perMs, fillMs / 4, MOST_DENIED_MS));
}
