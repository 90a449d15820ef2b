// The usage of limits and budgets for metrics: one figure per rule, regardless of the number of keys.

import { policyLabel } from '../denial/denial.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import type { LimitsSource } from '../view/limit-view.ts';
import { walkBudgets } from './budget-keys.ts';

/** The usage of one rule. `share` is the highest used fraction among the rule's keys, or 1 if any key is exhausted. */
export type RuleUsage = { readonly rule: LimitRule; readonly policy: string; share: number };

/** Reads the usage of each rule, yielding between steps as `walkBudgets` does. */
export function* readRuleUsage(source: LimitsSource, rules: LimitRule[]): Generator<undefined, RuleUsage[]> {
  const uses: RuleUsage[] = [];
  yield* walkBudgets(
    source,
    (rule) => {
      const usage = { rule, policy: policyLabel(policyOf(rule)), share: 0 };
      uses.push(usage);
      return ({ status, budget }) => {
        usage.share = Math.max(usage.share, status.usedPercent / 100, budget?.isUsedUp ? 1 : 0);
      };
    },
    rules,
  );
  return uses;
}
