// How full budgets are, for metrics: one figure for each, whatever the number of its keys.

import type { LimitsSource } from '../limit-view.ts';
import { policyOf } from '../policy/plan.ts';
import { policyLabel } from '../refusal.ts';
import { enforcedBudgets } from './budget-notices.ts';

/** Gives `set` the used share of the fullest key of each enforced budget that this process keeps; 1 where one is used up. */
export function readBudgetUse(
  source: LimitsSource,
  set: (labels: { readonly policy: string; readonly limit: string }, share: number) => void,
): void {
  for (const rule of enforcedBudgets(source.rules)) {
    let percent = 0;
    for (const { standing, budget } of source.standingsByKey(rule))
      percent = Math.max(percent, standing.usedPercent, budget?.isUsedUp ? 100 : 0);
    set({ policy: policyLabel(policyOf(rule)), limit: rule.limit }, percent / 100);
  }
}
