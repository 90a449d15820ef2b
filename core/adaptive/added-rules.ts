// The rules that stand beside a written limit while its target is in trouble. The written one is never changed, so it holds as
// it always does, also where sidecars share it.

import { UNIT_INDEX } from '../call/unit.ts';
import type { LimitRule } from '../policy/plan.ts';

/** What the name of an added limit ends in. No written name has a colon. */
const SHRUNK = ':shrunk';
const PAUSED = ':paused';

/** No caller is told to wait for longer than a window, and this one lets a pace be a tenth of a call a second. */
const WINDOW_MS = 10_000;
/** The calls of so long may leave together. */
const BURST_MS = 250;

/** Is it the name of a limit that trouble has added? */
export function isAdded(limit: string): boolean {
  return limit.endsWith(SHRUNK) || limit.endsWith(PAUSED);
}

/** Do the rules that are added to this one only report? */
export function isOnlyReported({ shadow, adaptive }: LimitRule): boolean {
  return shadow || adaptive?.mode === 'Shadow';
}

/** Allows so many calls to the upstream: at once beside a `max`, else a second. */
export function toShrunkRule(written: LimitRule, upstream: string, calls: number): LimitRule {
  if (written.unit === 'Concurrency') {
    const capacity = Math.max(1, Math.ceil(calls));
    return toAddedRule(written, upstream, SHRUNK, {
      shape: { capacity, limit: 0, windowMs: 0 },
      quota: capacity,
    });
  }
  const limit = Math.max(1, Math.ceil((calls * WINDOW_MS) / 1_000));
  const capacity = Math.ceil((limit * BURST_MS) / WINDOW_MS);
  return toAddedRule(written, upstream, SHRUNK, {
    shape: { capacity, limit, windowMs: WINDOW_MS },
    quota: limit,
  });
}

/**
 * Earns one call a millisecond: so its debt is the length of a pause, and calls are held or told to wait as under any limit. `sinceMs`:
 * when the watch began. A bucket lasts longer than its rule, and the debt of an earlier watch is not that of this one.
 */
export function toPausedRule(written: LimitRule, upstream: string, sinceMs: number): LimitRule {
  return toAddedRule({ ...written, id: `${written.id}/${sinceMs}` }, upstream, PAUSED, {
    shape: { capacity: 1_000, limit: 1_000, windowMs: 1_000 },
    quota: 0,
  });
}

function toAddedRule(
  rule: LimitRule,
  upstream: string,
  ending: string,
  { shape, quota }: Pick<LimitRule, 'shape' | 'quota'>,
): LimitRule {
  const { adaptive, ...written } = rule;
  const unit = shape.windowMs === 0 ? 'Concurrency' : 'Requests';
  return {
    ...written,
    ...{ shape, quota, unit, unitIndex: UNIT_INDEX[unit] },
    id: `${written.id}/${upstream}${ending}`,
    limit: written.limit + ending,
    match: { ...written.match, upstreams: [upstream] },
    ...{ per: [], warnAt: [], strict: false, reserve: 'Learned', shared: false },
    shadow: isOnlyReported(rule),
  };
}
