// How full budgets are, for metrics: one figure for each, whatever the number of its keys.

import type { LimitsSource } from '../limit-view.ts';
import { policyOf } from '../policy/plan.ts';
import { policyLabel } from '../refusal.ts';
import { walkBudgets } from './budget-keys.ts';

/** `share`: what is used of its fullest key; 1 where one is used up. */
export type BudgetUse = { readonly policy: string; readonly limit: string; share: number };

/** Of each enforced budget that this process keeps, in the steps of `walkBudgets`. */
export function* readBudgetUse(source: LimitsSource): Generator<undefined, BudgetUse[]> {
  const uses: BudgetUse[] = [];
  yield* walkBudgets(source, (rule) => {
    const use = { policy: policyLabel(policyOf(rule)), limit: rule.limit, share: 0 };
    uses.push(use);
    return ({ standing, budget }) => {
      use.share = Math.max(use.share, standing.usedPercent / 100, budget?.isUsedUp ? 1 : 0);
    };
  });
  return uses;
}
