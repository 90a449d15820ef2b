// The rules that are added to a configured limit while its target is unhealthy. The configured limit is never changed,
// so it applies as usual, even if sidecars share it.

import { KEY_PARTS } from '../call/call.ts';
import { UNIT_INDEX } from '../call/unit.ts';
import { PAUSED, SHRUNK } from '../denial/violation.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { WatchScope } from './watch-scope.ts';

/** The calls that an added rule applies to. `rule` is the configured rule. */
export type RestrictedCalls = {
  readonly rule: LimitRule;
  readonly upstream: string;
  readonly scope: WatchScope;
};

/**
 * The window of a reduced rate. It bounds the retry time reported to callers, and is long enough to express 0.1 calls
 * per second.
 */
const WINDOW_MS = 10_000;
/** The burst of a reduced rate, expressed as a duration at that rate. */
const BURST_MS = 250;

/** Whether the name belongs to a limit that was generated for an unhealthy target, rather than configured. */
export function isAdded(limit: string): boolean {
  return limit.endsWith(SHRUNK) || limit.endsWith(PAUSED);
}

/** Whether the rules generated for this rule are report-only and never deny calls. */
export function isOnlyReported({ shadow, adaptive }: LimitRule): boolean {
  return shadow || adaptive?.mode === 'Shadow';
}

/**
 * Builds a rule that limits the restricted calls to `calls`. The value means concurrent calls if the configured limit is a
 * `max`, and calls per second otherwise.
 */
export function toShrunkRule(restricted: RestrictedCalls, calls: number): LimitRule {
  if (restricted.rule.unit === 'Concurrency') {
    const capacity = Math.max(1, Math.ceil(calls));
    return toAddedRule(restricted, SHRUNK, {
      shape: { capacity, limit: 0, windowMs: 0 },
      quota: capacity,
    });
  }
  const limit = Math.max(1, Math.ceil((calls * WINDOW_MS) / 1_000));
  const capacity = Math.ceil((limit * BURST_MS) / WINDOW_MS);
  return toAddedRule(restricted, SHRUNK, {
    shape: { capacity, limit, windowMs: WINDOW_MS },
    quota: limit,
  });
}

/**
 * Builds the rule that implements a pause. Its bucket refills one call per millisecond, so the debt equals the
 * remaining pause, and calls are held or denied as under any other limit.
 *
 * The rule id includes `sinceMs`, the time at which monitoring started. A bucket outlives its rule, so a new watch
 * would otherwise inherit an earlier watch's debt.
 */
export function toPausedRule({ rule, upstream, scope }: RestrictedCalls, sinceMs: number): LimitRule {
  return toAddedRule({ rule: { ...rule, id: `${rule.id}/${sinceMs}` }, upstream, scope }, PAUSED, {
    shape: { capacity: 1_000, limit: 1_000, windowMs: 1_000 },
    quota: 0,
  });
}

function toAddedRule(
  { rule, upstream, scope: { id, key, ...conditions } }: RestrictedCalls,
  ending: string,
  { shape, quota }: Pick<LimitRule, 'shape' | 'quota'>,
): LimitRule {
  const { adaptive, overrides, isMachineWide, ...written } = rule;
  const unit = shape.windowMs === 0 ? 'Concurrency' : 'Requests';
  return {
    ...written,
    ...conditions,
    shape,
    quota,
    unit,
    unitIndex: UNIT_INDEX[unit],
    id: `${written.id}/${upstream}${id}${ending}`,
    limit: written.limit + ending,
    match: { ...written.match, upstreams: [upstream] },
    // The rule has a single key. Naming its parts makes denials and views say whose calls are restricted.
    per: KEY_PARTS.filter((part) => part in key),
    warnAt: [],
    strict: false,
    reserve: 'Learned',
    shared: false,
    shadow: isOnlyReported(rule),
  };
}
