// Determines which limits `adaptive` can reduce.

import type { Limit, Policy } from './policy.ts';
import { hasWildcard, matchesGlob } from './value/glob.ts';

/**
 * Returns the index of the rate that `adaptive` reduces, which is the limit's fastest rate. Returns 0 for a limit with
 * `max`, and undefined if the limit is never reduced.
 */
export function adaptingAt({ match, unit, bound }: Limit): number | undefined {
  if (match.upstreams === undefined || unit === 'Sessions' || bound.kind === 'budget') return undefined;
  if (unit === 'ArgumentSum') return undefined;
  if (bound.kind === 'max') return 0;
  const speeds = bound.rates.map(({ limit, windowMs }) => limit / windowMs);
  return speeds.indexOf(Math.max(...speeds));
}

/** Warns about each `adaptive` target upstream that has no limit to reduce. */
export function warnAboutTargets({ adaptive, limits }: Policy): string[] {
  const named = limits.flatMap((limit) =>
    adaptingAt(limit) === undefined ? [] : (limit.match.upstreams ?? []),
  );
  return (adaptive?.targets ?? []).flatMap(({ upstreams }, at) =>
    upstreams
      .filter((glob) => !named.some((other) => mayMeet(glob, other)))
      .map(
        (glob) =>
          `spec.adaptive.targets[${at}].upstreams contains "${glob}", which no limit in this policy references, so the target has no effect: ` +
          'add it to match.upstreams of a limit with rates or max (budgets and Sessions limits do not shrink)',
      ),
  );
}

/** Whether some name might match both globs. It may return false positives, but never false negatives. */
function mayMeet(a: string, b: string): boolean {
  return matchesGlob(a, b) || matchesGlob(b, a) || (hasWildcard(a) && hasWildcard(b));
}
