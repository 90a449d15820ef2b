// Checks whether more calls were allowed than a limit permits, using only the send and arrival time of each call.

import type { Arrival } from './meter.ts';

/** A call that reached the provider, with its send and arrival times in milliseconds on the same clock. */
export type Arrived = { readonly sentMs: number; readonly arrivedMs: number };

/** The times of a call in the provider's meter. */
export function toArrived({ atMs, travelMs = 0 }: Arrival): Arrived {
  return { sentMs: atMs - travelMs, arrivedMs: atMs };
}

/** A token bucket with a capacity of `burst` calls that refills at `perSecond`. */
export type Allowed = { readonly burst: number; readonly perSecond: number };

/** Buckets count time in whole milliseconds. */
const CLOCK_MS = 1;

/**
 * The number of calls by which the limit was certainly exceeded in the worst interval; 0 if it was not exceeded. A call
 * is allowed between its send and arrival times. So a call that has both times in an interval was allowed in it.
 */
export function excessOf(calls: readonly Arrived[], { burst, perSecond }: Allowed): number {
  const byArrival = calls.toSorted((a, b) => a.arrivedMs - b.arrivedMs);
  let excess = 0;
  for (const { sentMs: fromMs } of calls) {
    let allowed = 0;
    for (const { sentMs, arrivedMs } of byArrival) {
      if (sentMs < fromMs) continue;
      allowed += 1;
      excess = Math.max(excess, allowed - burst - (perSecond * (arrivedMs - fromMs + CLOCK_MS)) / 1_000);
    }
  }
  return Math.ceil(excess);
}
