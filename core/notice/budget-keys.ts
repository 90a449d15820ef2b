// The walk over the keys of all budgets that deny calls. There may be hundreds of thousands, so it goes in steps.

import type { LimitRule } from '../policy/plan.ts';
import type { LimitsSource } from '../view/limit-view.ts';
import type { KeyStanding } from '../view/standing.ts';

/** Calls wait for a step: about 1 ms per 1,000 keys. */
export const KEYS_OF_STEP = 2_000;

/**
 * Tells `begin` of each such budget, and what that returns of each of its keys. Yields after every KEYS_OF_STEP keys, and returns their
 * number. Keys may come and go between steps. `rules`: to walk others than these budgets.
 */
export function* walkBudgets(
  source: LimitsSource,
  begin: (rule: LimitRule) => (entry: KeyStanding) => void,
  rules = source.rules.filter(isEnforcedBudget),
): Generator<undefined, number> {
  let keys = 0;
  for (const rule of rules) {
    const take = begin(rule);
    for (const entry of source.standingsByKey(rule)) {
      take(entry);
      keys += 1;
      if (keys % KEYS_OF_STEP === 0) yield;
    }
  }
  return keys;
}

/** Is it a budget that denies calls once it is used up? */
export function isEnforcedBudget({ shape, shadow }: LimitRule): boolean {
  return shape.calendar !== undefined && shape.capacity > 0 && !shadow;
}
