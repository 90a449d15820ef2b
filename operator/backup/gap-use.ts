// What budgets count as used after a restore: what the backup knows, a stated share for the time since, and what
// sidecars may hold.

import { Budget } from '../../core/bucket/budget.ts';
import { WallClock } from '../../core/bucket/wall-clock.ts';
import { periodAt } from '../../core/common/calendar.ts';
import type { UseRecord } from '../../core/key/durable-use.ts';
import { toBucketName } from '../../core/key/key-name.ts';
import { leasable } from '../../core/lease/owner/share-size.ts';
import { SLACK } from '../../core/lease/protocol/share-messages.ts';
import { isSpreadable, toSharedLimit } from '../../core/lease/protocol/shared-limit.ts';
import type { LimitRule } from '../../core/policy/plan.ts';

const ONLY_KEY = { values: [], verifiedUser: undefined, payer: undefined };

/**
 * The records of a rule with `percent` of its limit more used, and all that sidecars may hold, in the period of `wallMs`; with 0
 * nothing has happened since. None for a rule that is no budget.
 * A budget without `per` has one also where nothing was saved; keys that are not saved are not known.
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
    // Shares that were leased after the backup are in no bill yet, and sidecars go on spending them.
    const held =
      percent > 0 && isSpreadable(rule) ? SLACK * leasable(toSharedLimit(rule), allowed - known) : 0;
    const used = Math.max(known, Math.min(allowed, known + Math.ceil((allowed * percent) / 100 + held)));
    // The last call may have been a moment ago.
    const idleEnd =
      rule.idleMs === undefined ? undefined : { afterMs: rule.idleMs, atMs: wallMs + rule.idleMs };
    return { ...running, used, wallMs, idleEnd };
  });
}
