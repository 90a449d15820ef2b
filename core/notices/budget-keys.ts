// Iterates over the keys of all enforced budgets. There may be hundreds of thousands, so it yields between steps.

import { largestOf } from '../key/overrides.ts';
import type { LimitRule } from '../policy/plan.ts';
import type { KeyStatus } from '../view/limit-status.ts';
import type { LimitsSource } from '../view/limit-view.ts';

/** Keys per step. A step blocks calls for about 1 ms per 1,000 keys. */
export const KEYS_OF_STEP = 2_000;

/**
 * Calls `begin` once per budget. `begin` returns a callback, which is then called for each of that budget's keys.
 * Yields after every KEYS_OF_STEP keys, and returns the number of keys. Keys may be added or removed between steps.
 * Pass `rules` to iterate over those rules instead of the enforced budgets.
 */
export function* walkBudgets(
  source: LimitsSource,
  begin: (rule: LimitRule) => (entry: KeyStatus) => void,
  rules = source.rules.filter(isEnforcedBudget),
): Generator<undefined, number> {
  let keys = 0;
  for (const rule of rules) {
    const take = begin(rule);
    for (const entry of source.statusesByKey(rule)) {
      // A limit of 0 forbids calls, but does not count as used up.
      if (entry.status.rule.quota > 0) take(entry);
      keys += 1;
      if (keys % KEYS_OF_STEP === 0) yield;
    }
  }
  return keys;
}

/** Whether the rule is a budget that denies calls once it is used up. */
export function isEnforcedBudget(rule: LimitRule): boolean {
  const { shape, shadow } = largestOf(rule);
  return shape.calendar !== undefined && shape.capacity > 0 && !shadow;
}

/** The percentage of an exhausted budget, above all `warnAt` thresholds. */
export const USED_UP = 100;

/** The percentage of a budget's key that is certainly spent. It is at least USED_UP if the key is exhausted. */
export function spentPercentOf({ status, budget }: KeyStatus): number {
  if (budget?.isUsedUp) return USED_UP;
  // Without `warnAt` thresholds, `usedPercent` includes units that open calls may still release, so ignore it.
  return status.rule.warnAt.length === 0 ? 0 : status.usedPercent;
}
