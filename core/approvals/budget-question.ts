// Builds the approval request for an exhausted budget with `onLimit: {action: Ask}`.

import type { BudgetAction } from '../budgets/budget-action.ts';
import { bucketOfCall, partsOfRule } from '../budgets/budget-name.ts';
import type { Call } from '../call/call.ts';
import { periodAt } from '../common/calendar.ts';
import { sumsOf } from '../decide/argument-sum.ts';
import { OVERFLOW_DETAIL } from '../decide/deny.ts';
import { isOfPayer } from '../decide/payer-call.ts';
import { type Denial, policyLabel, type Violation } from '../denial/denial.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import { MAX_STEPS } from '../policy/value/amount.ts';
import type { Approval, ExhaustedBudget, Question } from './approval.ts';
import { MAX_WHAT } from './parse-approval.ts';

/** The fraction of the limit that an approval adds by default, and that a notice suggests. */
export const USUAL_SHARE = 0.25;

/**
 * Builds the approval request for a denied call. Returns undefined unless the call was denied by an exhausted budget
 * with action Ask and an approval could help.
 */
export function toBudgetQuestion(
  rules: readonly LimitRule[],
  call: Call,
  { reason, violations: [binding, ...others], detail }: Denial,
  wallMs: number,
): Question | undefined {
  // A key in the overflow bucket cannot be topped up, because it has no dedicated bucket.
  if (reason !== 'BUDGET_EXHAUSTED' || binding === undefined || detail === OVERFLOW_DETAIL) return undefined;
  // Skip the denial if the budget belongs to another agent that pays for this call, because the top-up would go to this
  // agent's bucket instead. The paying agent's next call creates the approval request.
  if (isOfPayer(detail)) return undefined;
  const ruleOf = ({ limit, policy }: Violation): LimitRule | undefined =>
    rules.find((each) => each.limit === limit && policyLabel(policyOf(each)) === policyLabel(policy));
  const endOf = ({ shape: { calendar } }: LimitRule): number =>
    calendar === undefined ? wallMs : periodAt(calendar, wallMs).endMs;
  const rule = ruleOf(binding);
  if (!rule?.needsApproval) return undefined;
  const endMs = endOf(rule);
  const isInVain = others.some((violation) => {
    const other = ruleOf(violation);
    // A paced budget may allow calls again long before its period ends.
    return (
      other !== undefined &&
      !other.needsApproval &&
      other.headStartPercent === undefined &&
      endOf(other) >= endMs
    );
  });
  if (isInVain) return undefined;
  const { key, payer } = bucketOfCall({ ...rule, members: binding.members }, call);
  const budget = {
    rule: rule.id,
    key,
    payer,
    unit: rule.unit,
    amount: Math.min(MAX_STEPS, Math.ceil(amountFor(rule, call, binding))),
    ...(Number.isFinite(endMs) && { endMs }),
  };
  const { tenant: namespace, agent, user } = call;
  return { namespace, agent, user, ...describeBudget(budget), digest: '', shown: '', budget };
}

/**
 * Returns the default top-up, which covers any debt. For ArgumentSum, the amount is rounded up to a multiple of the usual top-up. The amount
 * is printed and recorded, so it must not reveal an argument's value.
 */
function amountFor(
  rule: LimitRule,
  call: Call,
  { quota, requested, remaining, debt = 0 }: Violation,
): number {
  const share = quota * USUAL_SHARE;
  const summand = sumsOf([rule], call)?.[rule.id];
  return (
    debt +
    Math.max(
      share,
      summand === undefined ? requested - remaining : share * Math.ceil((summand - remaining) / share),
    )
  );
}

/** Returns a human-readable description of a budget from its rule id and key. */
export function describeBudget({
  rule,
  key: [, , ...values],
}: ExhaustedBudget): Pick<Question, 'policy' | 'what'> {
  const { namespace, policy, limit, per } = partsOfRule(rule);
  const owners = per.map((part, at) => `${part} ${values[at]}`).join(', ');
  const what = `more of the budget ${limit} for ${owners || 'all calls'}`;
  return { policy: policyLabel({ namespace, name: policy }), what: what.slice(0, MAX_WHAT) };
}

/** Returns the top-up granted by a verdict, or undefined if the verdict does not approve a budget request. */
export function toExtraAmount({ id, state, budget, by, answeredMs }: Approval): BudgetAction | undefined {
  if (budget === undefined || state !== 'used') return undefined;
  const { rule: ruleId, key, payer, amount: units } = budget;
  const bucket = { ruleId, kind: 'key', key, payer } as const;
  return {
    kind: 'add',
    units,
    id: `approval-${id}`,
    bucket,
    by,
    reason: 'approval request',
    atMs: answeredMs,
  };
}
