// What a person is asked when a budget with `onLimit: {action: Ask}` is used up.

import type { Call } from '../call.ts';
import type { BudgetAct } from '../extra/budget-act.ts';
import { bucketOfCall, partsOfRule } from '../extra/budget-name.ts';
import { MAX_STEPS } from '../policy/amount.ts';
import { periodAt } from '../policy/calendar.ts';
import { type LimitRule, policyOf } from '../policy/plan.ts';
import { policyLabel, type Refusal } from '../refusal.ts';
import { OVERFLOW_DETAIL } from '../refuse.ts';
import type { Approval, AskedBudget, Question } from './approval.ts';
import { MAX_WHAT } from './parse-approval.ts';

/** Of its limit: what a yes adds unless it names an amount. */
const USUAL_SHARE = 0.25;

/** Undefined unless one of these rules has denied the call because its budget is used up, and a yes could help. */
export function toBudgetQuestion(
  rules: readonly LimitRule[],
  call: Call,
  { reason, violations: [binding], detail }: Refusal,
  wallMs: number,
): Question | undefined {
  // Keys that share a bucket have none of their own to raise.
  if (reason !== 'BUDGET_EXHAUSTED' || binding === undefined || detail === OVERFLOW_DETAIL) return undefined;
  const rule = rules.find(
    (each) => each.limit === binding.limit && policyLabel(policyOf(each)) === policyLabel(binding.policy),
  );
  if (rule?.shape.calendar === undefined) return undefined;
  const { key, payer } = bucketOfCall(rule, call);
  const { endMs } = periodAt(rule.shape.calendar, wallMs);
  const needed = binding.requested - binding.remaining;
  const budget = {
    rule: rule.id,
    key,
    payer,
    unit: rule.unit,
    amount: Math.min(MAX_STEPS, Math.ceil(Math.max(rule.quota * USUAL_SHARE, needed))),
    ...(Number.isFinite(endMs) && { endMs }),
  };
  const { tenant: namespace, agent, user } = call;
  return { namespace, agent, user, ...describeBudget(budget), digest: '', shown: '', budget };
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
