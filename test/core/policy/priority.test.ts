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

describe('the priority of an agent, under limits of its namespace and of the cluster,', () => {
  it.each([
    [
      'is Normal where no policy selects it',
      [team('High', { selector: { matchLabels: { app: 'x' } } })],
      'Normal',
      'Normal',
    ],
    ['is the lowest that is given', [all('Critical', FRAUD), all('High'), all('Critical')], 'High', 'High'],
    ['is not changed by Normal', [all('Critical'), all('Normal')], 'Critical', 'Critical'],
    ['is not changed by Shadow', [all('Low', { mode: 'Shadow' })], 'Normal', 'Normal'],
    ['is raised by a namespace under its own limits alone', [team('Critical')], 'Critical', 'Normal'],
    ['is lowered by a namespace under all', [all('Critical'), team('Low')], 'Low', 'Low'],
  ])('%s', (_, policies, namespace, cluster) => {
    const agent = { labels: { app: 'fraud' }, namespaceLabels: { [NAMESPACE_NAME_LABEL]: 'team' } };
    expect(planPolicySet(policies, agent, 1, 'cluster').priorities).toEqual({ namespace, cluster });
  });
});

describe('the highest priority that an owner accepts from a sidecar', () => {
  it.each([
    ['is Normal where only some are lowered', [team('Low', FRAUD)], 'Normal', 'Normal'],
    ['is what some agent may have', [team('Critical', FRAUD), all('High', FRAUD)], 'Critical', 'High'],
    ['is not raised by another namespace', [policyOf('other', 'Critical')], 'Normal', 'Normal'],
    [
      'is not raised for another namespace',
      [all('Critical', where(NAMESPACE_NAME_LABEL, 'other'))],
      'Normal',
      'Normal',
    ],
    [
      'is what all of its namespace are given',
      [team('Critical', FRAUD), all('Low', where(NAMESPACE_NAME_LABEL, 'team'))],
      'Low',
      'Low',
    ],
    [
      'does not depend on labels of namespaces',
      [all('High', where('tier', 'a')), all('Low', where('tier', 'b'))],
      'High',
      'High',
    ],
  ])('%s', (_, policies, namespace, cluster) => {
    expect(highestIn('team', priorityRulesOf(policies))).toEqual({ namespace, cluster });
  });
});
