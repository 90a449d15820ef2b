// Checks whether a limit was exceeded, using only the times at which calls arrived at the provider.

/** The value of a limit from `fromMs` on. `perSecond` is both the refill rate and the burst. */
export type Term = { readonly fromMs: number; readonly perSecond: number };

/** The period to check. `terms` are in ascending order, and the period begins with the first term. */
export type Period = {
  readonly terms: readonly [Term, ...Term[]];
  readonly endMs: number;
  /** The longest time between allowing a call and its arrival. */
  readonly travelMs: number;
};

export type Verdict = {
  /** The number of calls that the limit permits: the burst plus the rate times the duration. */
  readonly allowed: number;
  /** The largest number of calls in excess of the limit, over the entire period or any interval within it. */
  readonly over: number;
};

/** Compares the arrivals with the limit. `arrivalsMs` must be in ascending order. */
export function judge(arrivalsMs: readonly number[], { terms, endMs, travelMs }: Period): Verdict {
  const [{ perSecond: burst }] = terms;
  const refilled = terms.map(
    ({ fromMs, perSecond }, i) => (((terms[i + 1]?.fromMs ?? endMs) - fromMs) * perSecond) / 1_000,
  );
  const allowed = Math.floor(refilled.reduce((total, calls) => total + calls, burst));
  const early = (burst * travelMs) / 1_000;
  const over = Math.max(arrivalsMs.length - allowed, deepestDebt(arrivalsMs, terms) - early);
  return { allowed, over: Math.max(0, Math.floor(over)) };
}

/**
 * Replays the calls on a bucket that goes into debt instead of denying. The largest debt is the excess of the worst
 * interval.
 */
function deepestDebt(arrivalsMs: readonly number[], terms: Period['terms']): number {
  const [{ fromMs, perSecond }] = terms;
  const bucket = { nowMs: fromMs, perSecond, left: perSecond };
  const passTo = (atMs: number): void => {
    const refilled = ((atMs - bucket.nowMs) * bucket.perSecond) / 1_000;
    bucket.left = Math.min(bucket.perSecond, bucket.left + refilled);
    bucket.nowMs = atMs;
  };
  const later = terms.slice(1);
  let deepest = 0;
  for (const atMs of arrivalsMs) {
    while (later[0] !== undefined && later[0].fromMs <= atMs) {
      passTo(later[0].fromMs);
      bucket.perSecond = later.shift()?.perSecond ?? bucket.perSecond;
    }
    passTo(atMs);
    bucket.left -= 1;
    deepest = Math.max(deepest, -bucket.left);
  }
  return deepest;
}
