import { expect, it } from 'vitest';
import { highestIn, isPriority, type PriorityRule, weightUnder } from '../../../core/policy/priority.ts';

it('accepts only known priority names', () => {
  expect(['Low', 'low', 'toString', ['Low'], undefined].filter(isPriority)).toEqual(['Low']);
});

it('an agent has separate weights for namespace limits and cluster limits', () => {
  const priorities = { namespace: 'Critical', cluster: 'Low' } as const;
  expect(['team', undefined].map((namespace) => weightUnder(priorities, { namespace }))).toEqual([16, 2]);
});

it("an owner caps a sidecar's priority at the priority granted by a policy without selectors", () => {
  const rule: PriorityRule = { namespace: undefined, selector: [], namespaceSelector: [], priority: 'Low' };
  expect(highestIn('team', [rule])).toEqual({ namespace: 'Low', cluster: 'Low' });
});
