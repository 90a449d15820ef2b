import { describe, expect, it } from 'vitest';
import { LastGoodPolicies } from '../../../core/policy/last-good-policies.ts';
import { planPolicySet } from '../../../core/policy/plan.ts';
import { planInSteps } from '../../../core/policy/plan-in-steps.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { countSteps } from '../../count-steps.ts';

const AGENT = { labels: {}, namespaceLabels: {} };

function documentOf(i: number, max = 5): string {
  const limits = [{ name: 'l', unit: 'Concurrency', max, match: { when: `call.user == "user-${i}"` } }];
  const more = [
    { priority: 'Low' },
    { restrictedTools: ['rm'] },
    { selector: { matchLabels: { app: 'other' } } },
  ];
  const head = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name: `p${i}` } };
  return JSON.stringify({ ...head, spec: { limits, ...more[i % 4] } });
}

const DOCUMENTS = Array.from({ length: 1_000 }, (_, i) => documentOf(i));

function read(
  lastGood: LastGoodPolicies,
  documents: readonly string[],
): { steps: number; policies: readonly Policy[] } {
  const { steps, result } = countSteps(lastGood.read(1, documents));
  if (result.kind === 'broken') throw new Error('broken');
  return { steps, policies: result.policies };
}

describe('a revision of 1,000 policies', () => {
  it('is parsed incrementally, and the next revision reparses only changed policies', () => {
    const lastGood = new LastGoodPolicies();
    const first = read(lastGood, DOCUMENTS);
    expect(first.steps).toBeGreaterThan(40);
    const next = read(lastGood, DOCUMENTS.with(7, documentOf(7, 6)));
    expect(next.steps).toBe(1);
    expect(next.policies.filter((policy, at) => policy !== first.policies[at])).toMatchObject([
      { name: 'p7' },
    ]);
  });

  it('produces the same rules when planned incrementally, and parses each expression once', () => {
    const { policies } = read(new LastGoodPolicies(), DOCUMENTS);
    const plan = () => countSteps(planInSteps(policies, AGENT, 3, 'process'));
    const [first, second] = [plan(), plan()];
    expect(first.result).toEqual(planPolicySet(policies, AGENT, 3));
    expect(second.steps).toBeGreaterThan(5);
    expect(first.steps).toBeGreaterThan(second.steps + 10);
  });
});
