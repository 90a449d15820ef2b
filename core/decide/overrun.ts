// Bounds a single call. A running call overruns a budget if it has passed its maximum and the budget is spent.
//
// A call's maximum is the one that margins assume (core/bucket/margins.ts), but never more than the whole budget.
//
// Example: a stream without an output cap is assumed to produce at most 131,072 tokens. Under a budget of 20,000 it is
// ended at 20,000. Under a budget of 1,000,000 it is ended at 131,072 if less than that was left, and otherwise when
// the budget is spent.

import { type CallCost, maxCostOf } from '../call/cost.ts';
import { type CostVector, UNIT_INDEX, UNIT_TABLE } from '../call/unit.ts';
import { MINUTE_MS } from '../common/time-units.ts';
import type { Denial } from '../denial/denial.ts';
import { limitName } from '../denial/violation.ts';
import type { LimitRule } from '../policy/plan.ts';
import { toViolation } from './deny.ts';

/** The assumed maximum duration of a call. It equals the default timeout of OpenAI's and Anthropic's SDKs. */
const MAX_RUN_MS = 10 * MINUTE_MS;

/** Whether the rule is an enforced budget in a unit that grows while a call runs. Only such a rule ends calls. */
export function boundsRunningCalls({ shadow, shape, unit }: LimitRule): boolean {
  const { measure } = UNIT_TABLE[unit];
  return !shadow && shape.calendar !== undefined && (measure === 'output' || measure === 'time');
}

/**
 * Whether a call that was allowed with `cost` has passed its maximum under this budget. `produced` is its output and its
 * running time. It excludes the input, because ending a call does not save the cost of its prompt.
 */
export function isPastMaximum(rule: LimitRule, cost: CallCost, produced: CostVector): boolean {
  const amount = produced[rule.unitIndex] as number;
  if (amount > rule.shape.capacity) return true;
  if (rule.unit !== 'ComputeSeconds')
    return (produced[UNIT_INDEX.OutputTokens] as number) > maxCostOf(cost, UNIT_INDEX.OutputTokens);
  // A strict budget has reserved the maximum, and allows no more.
  return amount > Math.max(maxCostOf(cost, rule.unitIndex), rule.reserve === 'Strict' ? 0 : MAX_RUN_MS);
}

/** What is known about a budget that ends a call: it is spent, or its owner cannot say whether it is. */
export type OverrunCause = 'spent' | 'unknown';

/** The error that ends a call. `used` is the call's usage in the budget's unit. */
export function denyOverrun(rule: LimitRule, used: number, cause: OverrunCause): Denial {
  const budget = `the budget ${limitName(rule.policy, rule.limit)}`;
  const state =
    cause === 'spent'
      ? `${budget} is used up`
      : `the control plane cannot confirm that ${budget} has any left`;
  return {
    class: 'FORBIDDEN',
    reason: 'BUDGET_OVERRUN',
    waitMs: 0,
    violations: [toViolation(rule, 0, used)],
    detail: `The call was ended, because it ran too long and ${state}.`,
    isUnconfirmed: cause === 'unknown',
  };
}
