// The budgets in a state folder.

import { BUDGET_WINDOW_MS } from '../../core/bucket/bucket-shape.ts';
import { partsOfRule } from '../../core/budgets/budget-name.ts';
import { valuesOfBucket } from '../../core/budgets/budget-search.ts';
import type { KeyPart } from '../../core/call/call.ts';
import { PERIODS } from '../../core/common/calendar.ts';
import type { UsageRecord } from '../../core/key/durable-usage.ts';
import { DEFAULT_HOLDS, type LimitRule } from '../../core/policy/plan.ts';
import { localTimeZone } from '../../lib/runtime/clock.ts';
import { isRunning, listUsage } from '../../sidecar/state/usage/usage-list.ts';
import { belongsToRun } from './run-budgets.ts';

/** What a saved record does not say about its rule. No decision depends on these values. */
const UNSAVED = {
  ...DEFAULT_HOLDS,
  revision: 0,
  unitIndex: 0,
  match: {},
  agentTools: 'Named',
  strict: false,
  reserve: 'Learned',
  warnAt: [],
  shadow: false,
  shared: false,
  failureMode: 'Closed',
} as const;

/** Reads a folder's budgets of the current periods. Throws a Problem on failure. */
export function readSavedBudgets(folder: string): UsageRecord[] {
  return listUsage(folder).filter((each) => isRunning(each, Date.now()) && !belongsToRun(each));
}

/** The wall-clock time at which a budget resets; Infinity if it never does. */
export function endOfBudget({ idleEnd, periodEndMs }: UsageRecord): number {
  return idleEnd?.atMs ?? periodEndMs;
}

/** Returns rules for budgets whose policy is unknown. Each key has its highest limit of the period. */
export function toSavedRules(records: readonly UsageRecord[]): LimitRule[] {
  const running = records.filter((each) => isRunning(each, Date.now()) || each.used > each.mostAllowed);
  return [...Map.groupBy(running, ({ ruleId }) => ruleId)].flatMap(([id, own]): LimitRule[] => {
    const { namespace, policy, project, limit, unit, per } = partsOfRule(id);
    const period = PERIODS.find((each) => id.endsWith(`/${each}`));
    if (unit === undefined || period === undefined) return [];
    const calendar = { period, timeZone: localTimeZone() };
    const toRule = (quota: number): LimitRule => ({
      ...UNSAVED,
      id,
      namespace,
      policy,
      ...(project !== undefined && { project }),
      limit,
      unit,
      per: per as KeyPart[], // The id was built from the rule's own parts.
      quota,
      shape: { capacity: quota, limit: quota, windowMs: BUDGET_WINDOW_MS, calendar },
    });
    const overrides = own.map((record) => ({
      key: valuesOfBucket(record),
      untilMs: Number.POSITIVE_INFINITY,
      rule: toRule(record.mostAllowed),
    }));
    return [{ ...toRule(Math.max(...own.map(({ mostAllowed }) => mostAllowed))), overrides }];
  });
}
