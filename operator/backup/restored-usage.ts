// Computes budget usage after a restore. It is the sum of the usage in the backup, a given percentage for the time
// since the backup, and a margin for shares leased in that time. The percentage is written off. The margin is set aside
// only until the sidecars have reported their shares: see core/lease/owner/reconciliation.ts.

import { Budget } from '../../core/bucket/budget.ts';
import { WallClock } from '../../core/bucket/wall-clock.ts';
import { periodAt } from '../../core/common/calendar.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { fromBucketName, toBucketName } from '../../core/key/key-name.ts';
import { ruleAtAddress, unexpiredAt } from '../../core/key/overrides.ts';
import { SLACK } from '../../core/lease/protocol/safety.ts';
import { isLeasable, leasable, toSharedLimit } from '../../core/lease/protocol/shared-limit.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

const ONLY_KEY = { values: [], verifiedUser: undefined, payer: undefined };

/**
 * Returns a budget's usage records for the period that contains `wallMs`, or none if the rule is not a budget. With 0
 * percent, nothing is added. A budget without `per` gets a record even if none was saved. Other budgets do not, because
 * their unsaved keys are unknown. A multi-cluster budget is charged only at the hub. It gets the percentage but no
 * margin, because the clusters report their leases.
 */
export function toRestoredUsage(
  rule: LimitRule,
  saved: readonly UsageRecord[],
  percent: number,
  wallMs: number,
): UsageRecord[] {
  const { calendar } = rule.shape;
  if (calendar === undefined) return [];
  const { endMs } = periodAt(calendar, wallMs);
  const unused = { used: 0, wallMs, mostAllowed: rule.shape.capacity, periodEndMs: endMs };
  const isLocal = rule.spansClusters !== true;
  const records = saved.filter(({ ruleId, accounts }) => ruleId === rule.id && (isLocal || accounts));
  if (isLocal && records.length === 0 && rule.per.length === 0)
    records.push({ ...toBucketName(rule, { kind: 'key', trust: 'trusted', key: ONLY_KEY }), ...unused });
  const budget = new Budget(calendar, new WallClock(), wallMs);
  const active = unexpiredAt(rule, wallMs);
  return records.map(({ chunk: _, ...record }) => {
    const { capacity } = ruleAtAddress(active, fromBucketName(record)).shape;
    const running =
      record.periodEndMs >= endMs
        ? record
        : { ...record, ...unused, mostAllowed: capacity, extras: undefined, books: undefined };
    const used = budget.usedSince(record, capacity, wallMs);
    const allowed = capacity + (running.extras?.units ?? 0);
    const mostHeld = isLocal && isLeasable(rule) ? SLACK * leasable(toSharedLimit(rule), allowed - used) : 0;
    // Restart the idle timeout, because the last call may have been made just before the restore.
    const idleEnd =
      rule.idleMs === undefined ? undefined : { afterMs: rule.idleMs, atMs: wallMs + rule.idleMs };
    const gap = { allowed, spent: (allowed * percent) / 100, mostHeld };
    return {
      ...(percent === 0 ? { ...running, used } : withGap({ ...running, used }, gap)),
      wallMs,
      idleEnd,
      // `used` includes the skipped usage of this period.
      skipped: undefined,
    };
  });
}

/** Adds the amount that may have been spent or leased since the backup, capped at the remaining budget. */
function withGap(
  record: UsageRecord,
  {
    allowed,
    spent,
    mostHeld,
  }: { readonly allowed: number; readonly spent: number; readonly mostHeld: number },
): UsageRecord {
  const left = Math.max(0, allowed - record.used);
  const restored = Math.min(left, Math.ceil(spent));
  const margin = Math.max(0, Math.min(left - restored, Math.ceil(mostHeld)));
  const {
    settled,
    marks,
    margin: earlier = 0,
    restored: unlisted = 0,
  } = record.books ?? { settled: record.used };
  return {
    ...record,
    used: record.used + restored + margin,
    books: { settled: settled + restored, marks, margin: earlier + margin, restored: unlisted + restored },
  };
}
