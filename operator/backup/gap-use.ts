// Estimates the usage of budgets after a restore: the usage in the backup, a given percentage for the time since, and
// the shares that sidecars may hold.

import { Budget } from '../../core/bucket/budget.ts';
import { WallClock } from '../../core/bucket/wall-clock.ts';
import { periodAt } from '../../core/common/calendar.ts';
import type { UseRecord } from '../../core/key/durable-use.ts';
import { toBucketName } from '../../core/key/key-name.ts';
import { leasable } from '../../core/lease/owner/share-size.ts';
import { SLACK } from '../../core/lease/protocol/share-messages.ts';
import { isLeasable, toSharedLimit } from '../../core/lease/protocol/shared-limit.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

const ONLY_KEY = { values: [], verifiedUser: undefined, payer: undefined };

/**
 * The usage records of a budget in the period of `wallMs`; none for other rules. Each adds `percent` of the limit, and
 * all that sidecars may hold. With 0 percent nothing is added. A budget without `per` gets a record even if none was
 * saved; other unsaved keys are unknown.
 */
export function countGapUse(
  rule: LimitRule,
  saved: readonly UseRecord[],
  percent: number,
  wallMs: number,
): UseRecord[] {
  const { calendar, capacity } = rule.shape;
  if (calendar === undefined) return [];
  const { endMs } = periodAt(calendar, wallMs);
  const unused = { used: 0, wallMs, mostAllowed: capacity, periodEndMs: endMs };
  const records = saved.filter(({ ruleId }) => ruleId === rule.id);
  if (records.length === 0 && rule.per.length === 0)
    records.push({ ...toBucketName(rule, { kind: 'key', trust: 'trusted', key: ONLY_KEY }), ...unused });
  const budget = new Budget(calendar, new WallClock(), wallMs);
  return records.map((record) => {
    const running = record.periodEndMs >= endMs ? record : { ...record, ...unused, extras: undefined };
    const known = budget.usedSince(record, capacity, wallMs);
    const allowed = capacity + (running.extras?.units ?? 0);
    // The backup does not count shares that were leased after it, and sidecars keep spending them.
    const held = percent > 0 && isLeasable(rule) ? SLACK * leasable(toSharedLimit(rule), allowed - known) : 0;
    const used = Math.max(known, Math.min(allowed, known + Math.ceil((allowed * percent) / 100 + held)));
    // The last call may have been a moment ago.
    const idleEnd =
      rule.idleMs === undefined ? undefined : { afterMs: rule.idleMs, atMs: wallMs + rule.idleMs };
    return { ...running, used, wallMs, idleEnd };
  });
}
