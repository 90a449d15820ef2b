import { describe, expect, it } from 'vitest';
import { type LimitScope, planPolicySet, type Selectable, selects } from '../../../core/policy/plan.ts';
import type { Limit, Policy } from '../../../core/policy/policy.ts';
import { NAMESPACE_NAME_LABEL } from '../../../core/policy/value/selector.ts';

const LIMIT: Limit = {
  name: 'tokens',
  match: { models: ['gpt-*'] },
  per: ['agent', 'user'],
  unit: 'TotalTokens',
  bound: {
    kind: 'rates',
    rates: [
      { limit: 50_000, windowMs: 60_000, burst: 10_000, strict: false },
      { limit: 1_000_000, windowMs: 86_400_000, burst: 1_000_000, strict: false },
    ],
  },
  countsCacheReads: false,
  reserve: 'Strict',
  onLimit: { kind: 'Hold', maxWaitMs: 2_000 },
  warnAt: [50, 80],
  mode: 'Enforce',
};

const POLICY: Policy = {
  namespace: 'agents',
  name: 'review',
  selector: [],
  namespaceSelector: [],
  mode: 'Enforce',
  failureMode: 'Share',
  limits: [LIMIT],
  restrictedTools: [],
  restrictedCalls: [],
  restrictedActions: [],
  allowedTools: undefined,
  agentTools: undefined,
  hideRestrictedTools: false,
  stops: [],
  priority: 'Normal',
  adaptive: undefined,
  anomaly: 'None',
  longRunning: [],
};

const ANY = { labels: {}, namespaceLabels: {} };

const idsOf = (policies: readonly Policy[]) => planPolicySet(policies, ANY, 1).rules.map(({ id }) => id);

describe('a plan', () => {
  it('has a rule for every rate, with its burst as the bucket’s size', () => {
    const { rules, revision } = planPolicySet([POLICY], ANY, 7);
    expect(revision).toBe(7);
    expect(rules).toMatchObject([
      { shape: { capacity: 10_000, limit: 50_000, windowMs: 60_000 }, revision: 7 },
      { shape: { capacity: 1_000_000, limit: 1_000_000, windowMs: 86_400_000 }, revision: 7 },
    ]);
    for (const rule of rules) {
      expect(rule).toMatchObject({
        namespace: 'agents',
        policy: 'review',
        limit: 'tokens',
        unit: 'TotalTokens',
        unitIndex: 4,
        strict: false,
        per: ['agent', 'user'],
        match: { models: ['gpt-*'] },
        reserve: 'Strict',
        maxWaitMs: 2_000,
        warnAt: [50, 80],
        shadow: false,
      });
    }
  });

  it('turns a max into a gauge, and does not hold calls if the action is Deny', () => {
    const limit: Limit = {
      ...LIMIT,
      unit: 'Concurrency',
      bound: { kind: 'max', max: 5 },
      onLimit: { kind: 'Deny' },
    };
    expect(planPolicySet([{ ...POLICY, limits: [limit] }], ANY, 1).rules).toMatchObject([
      { shape: { capacity: 5, limit: 0, windowMs: 0 }, maxWaitMs: 0 },
    ]);
  });

  it('gives every bucket a unique identity', () => {
    const ids = idsOf([
      POLICY,
      { ...POLICY, name: 'other' },
      { ...POLICY, namespace: 'other' },
      { ...POLICY, namespace: undefined },
      { ...POLICY, limits: [{ ...LIMIT, name: 'other' }] },
      { ...POLICY, limits: [{ ...LIMIT, per: ['agent'] }] },
      { ...POLICY, limits: [{ ...LIMIT, unit: 'OutputTokens' }] },
    ]);
    expect(new Set(ids).size).toBe(14);
  });

  it.each<[string, Partial<Limit>]>([
    [
      'numbers',
      { bound: { kind: 'rates', rates: [{ limit: 1, windowMs: 60_000, burst: 9, strict: false }] } },
    ],
    ['mode', { mode: 'Shadow' }],
    ['match', { match: {} }],
    ['onLimit action', { onLimit: { kind: 'Deny' } }],
    ['reserve', { reserve: 'Learned' }],
    ['cache read setting', { countsCacheReads: true }],
  ])('keeps bucket identity after an edit of the %s', (_, edit) => {
    expect(idsOf([POLICY])).toContain(idsOf([{ ...POLICY, limits: [{ ...LIMIT, ...edit }] }])[0]);
  });

  it("lets a limit's mode override the policy's mode, while tool rules keep the policy's mode", () => {
    const shadow: Policy = { ...POLICY, mode: 'Shadow', restrictedTools: ['rm'], allowedTools: ['ls'] };
    const { rules, tools } = planPolicySet([shadow], ANY, 1);
    expect(rules.map((rule) => rule.shadow)).toEqual([false, false]);
    expect(tools).toEqual([
      {
        namespace: 'agents',
        policy: 'review',
        revision: 1,
        restricted: ['rm'],
        restrictedCalls: [],
        restrictedActions: [],
        agentTools: 'All',
        hides: false,
        longRunning: [],
        allowed: ['ls'],
        shadow: true,
      },
    ]);
  });

  it('has no tool rules if the policy has none', () => {
    expect(planPolicySet([POLICY], ANY, 1).tools).toEqual([]);
    expect(planPolicySet([{ ...POLICY, allowedTools: [] }], ANY, 1).tools).toMatchObject([{ allowed: [] }]);
  });

  it('has the rules of the policies that select the agent and its namespace', () => {
    const policy: Policy = {
      ...POLICY,
      selector: [{ operator: 'In', key: 'app', values: ['a'] }],
      namespaceSelector: [{ operator: 'Exists', key: 'team' }],
    };
    const rulesFor = (agent: Selectable) => planPolicySet([policy], agent, 1).rules.length;
    expect(rulesFor({ labels: { app: 'a' }, namespaceLabels: { team: 'x' } })).toBe(2);
    expect(rulesFor({ labels: { app: 'b' }, namespaceLabels: { team: 'x' } })).toBe(0);
    expect(rulesFor({ labels: { app: 'a', team: 'x' }, namespaceLabels: { app: 'a' } })).toBe(0);
    expect(selects(policy, { labels: { app: 'a' }, namespaceLabels: { team: '' } }, 'process')).toBe(true);
  });

  it("governs only the policy's namespace in a multi-namespace setup, and any caller otherwise", () => {
    const rulesFor = (namespace: string, reach: LimitScope) => {
      const namespaceLabels = { [NAMESPACE_NAME_LABEL]: namespace };
      return planPolicySet([POLICY], { labels: {}, namespaceLabels }, 1, reach).rules.length;
    };
    expect(rulesFor('agents', 'cluster')).toBe(2);
    expect(rulesFor('others', 'cluster')).toBe(0);
    expect(rulesFor('others', 'process')).toBe(2);
  });
});
