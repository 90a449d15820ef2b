import { describe, expect, it } from 'vitest';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { planPolicySet } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { highestIn, priorityRulesOf } from '../../../core/policy/priority.ts';
import { NAMESPACE_NAME_LABEL } from '../../../core/policy/value/selector.ts';

const FRAUD = { selector: { matchLabels: { app: 'fraud' } } };

/** Returns a cluster policy if `namespace` is undefined. */
function policyOf(namespace: string | undefined, priority: string, more: object = {}): Policy {
  const parsed = parsePolicy({
    apiVersion: 'flyball.dev/v1alpha1',
    kind: namespace === undefined ? 'ClusterRateLimitPolicy' : 'RateLimitPolicy',
    metadata: { name: 'p', ...(namespace && { namespace }) },
    spec: { priority, restrictedTools: ['rm'], ...more },
  });
  if (parsed.kind !== 'valid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.policy;
}

const team = (priority: string, more?: object): Policy => policyOf('team', priority, more);
const all = (priority: string, more?: object): Policy => policyOf(undefined, priority, more);
const where = (key: string, value: string) => ({ namespaceSelector: { matchLabels: { [key]: value } } });

describe("an agent's priority under namespace and cluster limits", () => {
  it.each([
    [
      'is Normal if no policy selects it',
      [team('High', { selector: { matchLabels: { app: 'x' } } })],
      'Normal',
      'Normal',
    ],
    [
      'is the lowest priority that is assigned',
      [all('Critical', FRAUD), all('High'), all('Critical')],
      'High',
      'High',
    ],
    ['is not changed by a policy that sets Normal', [all('Critical'), all('Normal')], 'Critical', 'Critical'],
    ['is not changed by a Shadow policy', [all('Low', { mode: 'Shadow' })], 'Normal', 'Normal'],
    [
      "can be raised by a namespace policy only for that namespace's limits",
      [team('Critical')],
      'Critical',
      'Normal',
    ],
    ['can be lowered by a namespace policy for all limits', [all('Critical'), team('Low')], 'Low', 'Low'],
  ])('%s', (_, policies, namespace, cluster) => {
    const agent = { labels: { app: 'fraud' }, namespaceLabels: { [NAMESPACE_NAME_LABEL]: 'team' } };
    expect(planPolicySet(policies, agent, 1, 'cluster').priorities).toEqual({ namespace, cluster });
  });
});

describe('the highest priority that an owner accepts from a sidecar', () => {
  it.each([
    ['is Normal if only some agents are lowered', [team('Low', FRAUD)], 'Normal', 'Normal'],
    [
      'is the highest that any agent may have',
      [team('Critical', FRAUD), all('High', FRAUD)],
      'Critical',
      'High',
    ],
    ['is not raised by another namespace', [policyOf('other', 'Critical')], 'Normal', 'Normal'],
    [
      'is not raised for another namespace',
      [all('Critical', where(NAMESPACE_NAME_LABEL, 'other'))],
      'Normal',
      'Normal',
    ],
    [
      'is the priority assigned to its entire namespace',
      [team('Critical', FRAUD), all('Low', where(NAMESPACE_NAME_LABEL, 'team'))],
      'Low',
      'Low',
    ],
    [
      'does not depend on namespace labels',
      [all('High', where('tier', 'a')), all('Low', where('tier', 'b'))],
      'High',
      'High',
    ],
  ])('%s', (_, policies, namespace, cluster) => {
    expect(highestIn('team', priorityRulesOf(policies))).toEqual({ namespace, cluster });
  });
});
