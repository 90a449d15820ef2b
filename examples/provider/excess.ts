// Were more calls allowed than a limit allows? The judge looks at both ends of each call and at nothing in between.

/** A call that reached the provider, in milliseconds of one clock: when its caller sent it, and when it arrived. */
export type Arrived = { readonly sentMs: number; readonly arrivedMs: number };

/** A bucket of `burst` calls that gets back `perSecond`. */
export type Allowed = { readonly burst: number; readonly perSecond: number };

/** Buckets count time in whole milliseconds. */
const CLOCK_MS = 1;

/**
 * By how many calls the limit was surely exceeded, in the worst of all spans of time; 0 where it was kept. A call was
 * allowed somewhere between its two times, so those that were sent and arrived within a span were allowed within it.
 */
export function excessOf(calls: readonly Arrived[], { burst, perSecond }: Allowed): number {
  const byArrival = calls.toSorted((a, b) => a.arrivedMs - b.arrivedMs);
  let excess = 0;
  for (const { sentMs: fromMs } of calls) {
    let admitted = 0;
    for (const { sentMs, arrivedMs } of byArrival) {
      if (sentMs < fromMs) continue;
      admitted += 1;
      excess = Math.max(excess, admitted - burst - (perSecond * (arrivedMs - fromMs + CLOCK_MS)) / 1_000);
    }
  }
  return Math.ceil(excess);
}
