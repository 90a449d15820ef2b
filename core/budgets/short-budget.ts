// Finds the budget whose top-up would let a denied call through.

import type { Call } from '../call/call.ts';
import type { Denial } from '../denial/denial.ts';
import { limitName } from '../denial/violation.ts';
import { keyValueOf } from '../key/member-rules.ts';
import type { BudgetSearch } from './budget-search.ts';

/**
 * Returns the budget and key that denied the call, or undefined if a top-up would not help. A top-up also helps a call
 * that is larger than the whole budget, but cannot raise a limit of 0.
 */
export function findShortBudget(
  { reason, violations: [budget] }: Denial,
  call: Call,
): BudgetSearch | undefined {
  const isShort = reason === 'BUDGET_EXHAUSTED' || reason === 'REQUEST_EXCEEDS_LIMIT';
  if (!isShort || budget?.period === undefined || budget.quota === 0) return undefined;
  return {
    limit: limitName(budget.policy.name, budget.limit),
    key: Object.fromEntries(budget.per.map((part) => [part, keyValueOf(budget, call, part)])),
  };
}
