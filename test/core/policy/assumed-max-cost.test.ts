import { expect, it } from 'vitest';
import { toCapPolicies } from '../../../core/gateway/cap-policy.ts';
import { variantsOf } from '../../../core/key/overrides.ts';
import { planPolicySet } from '../../../core/policy/plan.ts';
import { ruleOf } from './planned-rules.ts';

it.each([
  ['USD', undefined, 'Always'],
  ['TotalTokens', undefined, 'Always'],
  ['USD', 'WhenUncertain', 'WhenUncertain'],
  ['USD', 'Never', undefined],
  ['Requests', undefined, undefined],
])('a budget of %s with assumeMaxCost %s assumes the maximum cost: %s', (unit, assumeMaxCost, expected) => {
  const budget = { limit: '5', period: 'Day', ...(assumeMaxCost && { assumeMaxCost }) };
  expect(ruleOf({ unit, rates: undefined, budget }).assumeMaxCost).toBe(expected);
});

it("a token's cap always assumes the maximum cost", () => {
  const policies = toCapPolicies('agents', [{ kind: 'cap', user: 'ann', micros: 5e6, atMs: 0 }]);
  const { rules } = planPolicySet(policies, { labels: {}, namespaceLabels: {} }, 1);
  const cap = rules.flatMap(variantsOf).find(({ quota }) => quota === 5e6);
  expect(cap?.assumeMaxCost).toBe('Always');
});
