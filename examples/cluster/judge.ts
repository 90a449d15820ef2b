// What a limit allowed, and what came through: by the times at which calls arrived at the provider, and nothing else.

/** A limit as it was from a time on: so many calls come back per second, and as many can be made at once. */
export type Term = { readonly fromMs: number; readonly perSecond: number };

/** What is judged. `terms` ascend, and the first one begins with it. */
export type Period = {
  readonly terms: readonly [Term, ...Term[]];
  readonly endMs: number;
  /** The longest time between allowing a call and its arrival. */
  readonly travelMs: number;
};

export type Verdict = {
  /** Burst, and rate times time. */
  readonly allowed: number;
  /** Whole calls beyond burst and rate, over all the time and in any stretch of it: the most of these. */
  readonly over: number;
};

/** `arrivalsMs` ascend. */
export function judge(arrivalsMs: readonly number[], { terms, endMs, travelMs }: Period): Verdict {
  const [{ perSecond: burst }] = terms;
  const earned = terms.map(
    ({ fromMs, perSecond }, i) => (((terms[i + 1]?.fromMs ?? endMs) - fromMs) * perSecond) / 1_000,
  );
  const allowed = Math.floor(earned.reduce((total, calls) => total + calls, burst));
  const early = (burst * travelMs) / 1_000;
  const over = Math.max(arrivalsMs.length - allowed, deepestDebt(arrivalsMs, terms) - early);
  return { allowed, over: Math.max(0, Math.floor(over)) };
}

/** A bucket that goes into debt instead of denying: its deepest debt is what the worst stretch had too much. */
function deepestDebt(arrivalsMs: readonly number[], terms: Period['terms']): number {
  const [{ fromMs, perSecond }] = terms;
  const bucket = { nowMs: fromMs, perSecond, left: perSecond };
  const passTo = (atMs: number): void => {
    const earned = ((atMs - bucket.nowMs) * bucket.perSecond) / 1_000;
    bucket.left = Math.min(bucket.perSecond, bucket.left + earned);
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
