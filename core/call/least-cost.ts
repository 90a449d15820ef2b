// The cost of a call that needs some of a unit, but whose amount is unknown.

import { type CallCost, LEARNED, maxCostOf, STRICT, TYPICAL } from './cost.ts';

/** The smallest positive amount of any unit, such as one micro-dollar. */
export const LEAST_AMOUNT = 1;

/**
 * Returns `cost` with the smallest positive estimate in one unit. Such a cost fits a limit for as long as anything is
 * left of it, whereas a cost of 0 fits even a limit that is spent.
 */
export function withLeastCost(cost: CallCost, unitIndex: number): CallCost {
  const least = Array.from(cost);
  for (const block of [LEARNED, STRICT, TYPICAL]) least[block + unitIndex] = LEAST_AMOUNT;
  return least;
}

/** Whether a call only needs something to be left of a budget that keeps margins. It does not wait for other calls. */
export function isLeastCost(
  cost: CallCost,
  rule: { readonly unitIndex: number; readonly assumeMaxCost?: string },
): boolean {
  return rule.assumeMaxCost !== undefined && maxCostOf(cost, rule.unitIndex) === LEAST_AMOUNT;
}
