// Compiles written limits to rules.

import { parsePolicy } from '../../../core/policy/parse.ts';
import { type LimitRule, planPolicySet } from '../../../core/policy/plan.ts';
import { withLimit } from './policies.ts';

/** The single rule of this limit. Defaults come from `writtenLimit`. */
export function ruleOf(limit: Readonly<Record<string, unknown>>): LimitRule {
  const parsed = parsePolicy(withLimit(limit));
  if (parsed.kind === 'invalid') throw new Error(parsed.problems.map(({ message }) => message).join());
  const [rule] = planPolicySet([parsed.policy], { labels: {}, namespaceLabels: {} }, 1).rules;
  if (rule === undefined) throw new Error('a policy with a limit has a rule');
  return rule;
}

/** A strict limit of `limit` per second that denies immediately. */
export function strictRule(unit: string, limit: number, rate: object = {}): LimitRule {
  return ruleOf({
    unit,
    rates: [{ limit, window: '1s', strict: true, ...rate }],
    onLimit: { action: 'Deny' },
  });
}
