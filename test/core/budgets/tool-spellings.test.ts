// A key that spells a tool in upper case, as those of 0.7 do, names the bucket of the tool in lower case.

import { expect, it } from 'vitest';
import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import { findBudgets } from '../../../core/budgets/budget-search.ts';
import { SeedIndex } from '../../../core/budgets/seed-index.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { BOUNDS, planned } from '../decide/planned-sessions.ts';
import { createCall } from '../sample-rules.ts';

const plan = planned(
  '{limits: [{name: each, per: [tool], unit: Requests, budget: {limit: 9, period: Total}}]}',
);
const rule = plan.rules[0] as LimitRule;
const name = bucketOfCall(rule, createCall({ tool: 'Bash' }));

it('in a top-up, a correction or a lease', () => {
  const decider = new Decider(BOUNDS);
  decider.apply(plan, 0);
  const spelled = { ...name, key: name.key.with(-1, 'Bash') };
  expect(decider.budgets.find(spelled, 0)).toBe(decider.budgets.find(name, 0));
});

it('in a seed, whose spellings add up', () => {
  const usage = ['Bash', 'bash'].map((tool) => ({ values: [tool], used: 2 }));
  expect(new SeedIndex({ ruleId: rule.id, periodEndMs: 1, usage }, rule).usedBy(name)).toBe(4);
});

it('in a search', () => {
  const search = { limit: 'each', key: { tool: 'Bash' } };
  expect(findBudgets([rule.id], () => [name], search).buckets).toEqual([name]);
});
