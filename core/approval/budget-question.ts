// What a person is asked when a budget with `onLimit: {action: Ask}` is used up.

import type { Call } from '../call/call.ts';
import { periodAt } from '../common/calendar.ts';
import { sumsOf } from '../decide/argument-sum.ts';
import { OVERFLOW_DETAIL } from '../decide/deny.ts';
import { type Denial, policyLabel, type Violation } from '../denial/denial.ts';
import type { BudgetAct } from '../extra/budget-act.ts';
import { bucketOfCall, partsOfRule } from '../extra/budget-name.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import { MAX_STEPS } from '../policy/value/amount.ts';
import type { Approval, AskedBudget, Question } from './approval.ts';
import { MAX_WHAT } from './parse-approval.ts';

/** Of its limit: what a yes adds unless it names an amount. */
const USUAL_SHARE = 0.25;

/** Undefined unless one of these rules that asks has denied the call because its budget is used up, and a yes could help. */
export function toBudgetQuestion(
  rules: readonly LimitRule[],
  call: Call,
  { reason, violations: [binding, ...others], detail }: Denial,
  wallMs: number,
): Question | undefined {
  // Keys that share a bucket have none of their own to raise.
  if (reason !== 'BUDGET_EXHAUSTED' || binding === undefined || detail === OVERFLOW_DETAIL) return undefined;
  const ruleOf = ({ limit, policy }: Violation): LimitRule | undefined =>
    rules.find((each) => each.limit === limit && policyLabel(policyOf(each)) === policyLabel(policy));
  const endOf = ({ shape: { calendar } }: LimitRule): number =>
    calendar === undefined ? wallMs : periodAt(calendar, wallMs).endMs;
  const rule = ruleOf(binding);
  if (!rule?.needsApproval) return undefined;
  const endMs = endOf(rule);
  const isInVain = others.some((violation) => {
    const other = ruleOf(violation);
    // One with a pace may have room again long before its end.
    return (
      other !== undefined &&
      !other.needsApproval &&
      other.headStartPercent === undefined &&
      endOf(other) >= endMs
    );
  });
  if (isInVain) return undefined;
  const { key, payer } = bucketOfCall(rule, call);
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

/** Of a sum in whole shares: the amount is printed and recorded, and an argument never is. */
function amountFor(rule: LimitRule, call: Call, { requested, remaining }: Violation): number {
  const share = rule.quota * USUAL_SHARE;
  const summand = sumsOf([rule], call)?.[rule.id];
  return Math.max(
    share,
    summand === undefined ? requested - remaining : share * Math.ceil((summand - remaining) / share),
  );
}

/** From the id of its rule and its key alone. */
export function describeBudget({
  rule,
  key: [, , ...values],
}: AskedBudget): Pick<Question, 'policy' | 'what'> {
  const { namespace, policy, limit, per } = partsOfRule(rule);
  const owners = per.map((part, at) => `${part} ${values[at]}`).join(', ');
  const what = `more of the budget ${limit} for ${owners || 'all calls'}`;
  return { policy: policyLabel({ namespace, name: policy }), what: what.slice(0, MAX_WHAT) };
}

/** The extra amount that an answer gives; undefined unless it is a yes for a budget. */
export function toExtraAmount({ id, state, budget, by, answeredMs }: Approval): BudgetAct | undefined {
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
