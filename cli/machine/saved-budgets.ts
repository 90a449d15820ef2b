// Converts the budgets in a state folder to views of limits. Their policies are not saved, so `match` is unknown.

import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { policyLabel } from '../../core/denial/denial.ts';
import { OTHERS } from '../../core/history/hour-sum.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import type { PageLimit } from '../../core/page/page-source.ts';
import { toSteps } from '../../core/page/shown-limits.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';
import { toSeconds } from '../../core/view/limit-view.ts';
import { isRunning, listUsage } from '../../sidecar/state/usage/usage-list.ts';
import { belongsToRun } from './run-budgets.ts';

/** Reads a folder's budgets of the current periods. Throws a Problem on failure. */
export function readSavedBudgets(folder: string): UsageRecord[] {
  return listUsage(folder).filter((each) => isRunning(each, Date.now()) && !belongsToRun(each));
}

/** The wall-clock time at which a budget resets; Infinity if it never does. */
export function endOfBudget({ idleEnd, periodEndMs }: UsageRecord): number {
  return idleEnd?.atMs ?? periodEndMs;
}

/** Replaces the usage in a view of a budget with the saved usage. */
export function withSavedUsage(
  limit: Omit<PageLimit, 'remaining' | 'usedPercent' | 'resetSeconds'>,
  record: UsageRecord,
): PageLimit {
  const { ruleId, used, extras } = record;
  const { unit = 'Requests' } = partsOfRule(ruleId);
  const total = toSteps(unit, limit.burst) + (extras?.units ?? 0);
  return {
    ...limit,
    ...(extras && { extra: toAmountOf(unit, extras.units), used: toAmountOf(unit, used) }),
    remaining: toAmountOf(unit, total - used),
    usedPercent: Math.floor((100 * used) / Math.max(1, total)),
    resetSeconds: toSeconds(endOfBudget(record) - Date.now()),
  };
}

/** The view of a saved budget. */
export function toLimit(record: UsageRecord): PageLimit {
  const { ruleId, kind, key, mostAllowed } = record;
  const { namespace, policy, project, limit, per, unit = 'Requests' } = partsOfRule(ruleId);
  const [, verifiedUser = '', ...values] = key;
  const quota = toAmountOf(unit, mostAllowed);
  const view = {
    policy: policyLabel({ namespace, name: policy }),
    limit,
    unit,
    mode: 'Enforce',
    match: {},
    per,
    key: Object.fromEntries(per.map((part, at) => [part, kind === 'key' ? (values[at] ?? '') : OTHERS])),
    ...(project !== undefined && { project }),
    ...(verifiedUser !== '' && { verifiedUser }),
    quota,
    burst: quota,
    period: ruleId.slice(ruleId.lastIndexOf('/') + 1),
    windowSeconds: 0,
  } as const;
  return withSavedUsage(view, record);
}
