// Validates `budget.resetAfterIdle`, and warns if a budget per session lacks it.

import { type Finding, invalid, type Path } from '../finding.ts';
import type { Policy } from '../policy.ts';
import { parseDuration } from '../value/duration.ts';

const LEAST_IDLE_MS = 60_000;
export const MOST_IDLE_MS = 744 * 3_600_000;

/** Findings for `resetAfterIdle` in the raw budget at `path`. */
export function checkIdle(
  { resetAfterIdle, period }: Readonly<Record<string, unknown>>,
  path: Path,
): Finding[] {
  if (resetAfterIdle === undefined) return [];
  const at = [...path, 'resetAfterIdle'];
  if (typeof period === 'string' && period !== 'Total')
    return [invalid(at, 'requires period Total, because other periods reset automatically: remove it')];
  const idleMs = typeof resetAfterIdle === 'string' ? parseDuration(resetAfterIdle) : undefined;
  const isWithin = idleMs === undefined || (idleMs >= LEAST_IDLE_MS && idleMs <= MOST_IDLE_MS);
  return isWithin ? [] : [invalid(at, 'must be from 1m to 744h: remove it if keys should never expire')];
}

/** One warning for each budget that would keep every session forever. */
export function warnAboutSessionBudgets({ limits }: Policy): string[] {
  return limits.flatMap(({ per, bound }, position) => {
    const isPermanent =
      bound.kind === 'budget' && bound.calendar.period === 'Total' && bound.idleMs === undefined;
    const cause = 'never expires idle sessions, so new sessions will eventually share one bucket';
    return isPermanent && per.includes('session')
      ? [`spec.limits[${position}].budget ${cause}: add resetAfterIdle, such as 24h`]
      : [];
  });
}
