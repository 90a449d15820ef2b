// The metrics for notices and for the usage of limits. Both sidecars and replicas export them.

import { CALL_KINDS } from '../../core/call/call.ts';
import { largestOf } from '../../core/key/overrides.ts';
import { isEnforcedBudget } from '../../core/notices/budget-keys.ts';
import { type RuleUsage, readRuleUsage } from '../../core/notices/budget-usage.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { LimitsSource } from '../../core/view/limit-view.ts';
import { inSteps } from '../runtime/in-steps.ts';
import type { Instruments, MetricsTable } from '../runtime/instruments.ts';

export const NOTICE_METRICS = {
  budgetUse: {
    name: 'flyball_budget_used_ratio',
    type: 'gauge',
    unit: '',
    labels: { policy: 'open', limit: 'open' },
    doc:
      'The fraction of a budget that its busiest key, such as one user, has used; 1 or more means exhausted. ' +
      'Covers the enforced budgets that this process counts',
  },
  limitUse: {
    name: 'flyball_limit_used_ratio',
    type: 'gauge',
    unit: '',
    labels: { policy: 'open', limit: 'open', mode: ['Enforce', 'Shadow'] },
    doc:
      'The fraction of a limit that its busiest key has used. Covers the rates, concurrency limits and Shadow ' +
      'mode budgets that this process counts',
  },
  creeps: {
    name: 'flyball_creeps_total',
    type: 'counter',
    unit: '',
    labels: { policy: 'open', upstream: 'open', kind: CALL_KINDS },
    doc: 'Reports of gradual growth in the usage of a model or tool. Only the process that keeps the usage history counts them',
  },
  notices: {
    name: 'flyball_notices_total',
    type: 'counter',
    unit: '',
    labels: { receiver: ['slack', 'alertmanager'], outcome: ['delivered', 'failed', 'dropped'] },
    doc: 'Attempts to send a notice (an alert from Flyball) to Slack or Alertmanager. `dropped`: the notice was discarded, because its receiver rejected it or the queue was full',
  },
} as const satisfies MetricsTable;

export type NoticeMetrics = Instruments<typeof NOTICE_METRICS>;

/** Registers the usage gauges. `isKept` is false for limits that another process tracks and reports. */
export function observeBudgetUsage(
  { budgetUse, limitUse }: Pick<NoticeMetrics, 'budgetUse' | 'limitUse'>,
  source: LimitsSource,
  isKept: (rule: LimitRule) => boolean = () => true,
): void {
  const budgets = createReading(source, (rule) => isKept(rule) && isEnforcedBudget(rule));
  budgetUse.observe((set) => {
    for (const { rule, policy, share } of budgets()) set({ policy, limit: rule.limit }, share);
  });
  // Skip limits of 0, because they act as a ban and would always appear fully used.
  const others = createReading(
    source,
    (rule) => isKept(rule) && !isEnforcedBudget(rule) && largestOf(rule).shape.capacity > 0,
  );
  limitUse.observe((set) => {
    const fullestLast = others().toSorted((a, b) => a.share - b.share);
    const byLimit = new Map(fullestLast.map((usage) => [`${usage.policy} ${usage.rule.limit}`, usage]));
    for (const { rule, policy, share } of byLimit.values())
      set({ policy, limit: rule.limit, mode: rule.shadow ? 'Shadow' : 'Enforce' }, share);
  });
}

/**
 * Returns a function that reads the current usage. If the read cannot finish in one step, it continues in the
 * background, and the function returns the previous result.
 */
function createReading(
  source: LimitsSource,
  isWanted: (rule: LimitRule) => boolean,
): () => readonly RuleUsage[] {
  let uses: readonly RuleUsage[] = [];
  let isReading = false;
  function* renew(): Generator<undefined, void> {
    isReading = true;
    try {
      uses = yield* readRuleUsage(source, source.rules.filter(isWanted));
    } finally {
      isReading = false;
    }
  }
  return () => {
    // After a failure, export no series rather than a stale one.
    if (!isReading)
      inSteps(renew()).catch(() => {
        uses = [];
      });
    return uses;
  };
}
