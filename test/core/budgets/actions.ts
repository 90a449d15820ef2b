// Budget action fixtures.

import type { BudgetAction, BudgetChange } from '../../../core/budgets/budget-action.ts';
import type { BucketName } from '../../../core/key/durable-usage.ts';

let acts = 0;

/** Generates a unique id unless one is given. */
export function budgetAct(
  bucket: BucketName,
  change: BudgetChange,
  given: Partial<Pick<BudgetAction, 'id' | 'atMs'>> = {},
): BudgetAction {
  acts += 1;
  return { ...change, id: `act-${acts}`, bucket, by: 'ann', reason: '', atMs: 0, ...given };
}
