import { describe, expect, it } from 'vitest';
import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import { parseSeed, type Seed, toSeed, toSeedQuery } from '../../../core/budgets/seed.ts';
import type { Call } from '../../../core/call/call.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { NO_AMOUNTS } from '../../../core/history/hour-sum.ts';
import type { HistoryRow } from '../../../core/history/usage-history.ts';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { type LimitRule, toRules } from '../../../core/policy/plan.ts';
import { BOUNDS } from '../decide/crashing-process.ts';
import { withSpec, writtenLimit } from '../policy/policies.ts';
import { createCall } from '../sample-rules.ts';

const NAME = 'kubernetes.io/metadata.name';

function plan(limit: object = {}, clusterSpec?: object) {
  const limits = [writtenLimit({ rates: undefined, budget: { limit: 10, period: 'Day' }, ...limit })];
  const cluster = clusterSpec && { kind: 'ClusterRateLimitPolicy', metadata: { name: 'sample' } };
  const parsed = parsePolicy({ ...withSpec({ limits, ...clusterSpec }), ...cluster });
  if (parsed.kind === 'invalid') throw new Error(parsed.problems.map(({ message }) => message).join());
  const { policy } = parsed;
  const [rule] = policy.limits.flatMap((each) => toRules(policy, each, 1, false));
  return { policy, rule: rule as LimitRule };
}

const rowOf = (calls: number, names: Partial<HistoryRow> = {}): HistoryRow => ({
  ...NO_AMOUNTS,
  namespace: 'agents',
  calls,
  ...names,
});

describe('which calls count', () => {
  it("a namespace's policy asks only for its namespace", () => {
    expect(toSeedQuery(plan(), 0)?.where).toEqual({ namespace: ['agents'] });
  });

  it('a selector on the names of namespaces counts those namespaces', () => {
    const namespaceSelector = { matchExpressions: [{ key: NAME, operator: 'NotIn', values: ['other'] }] };
    const rows = [rowOf(1), rowOf(2, { namespace: 'other' }), rowOf(4, { namespace: '(others)' })];
    expect(toSeed(plan({}, { namespaceSelector }), rows, 0).usage).toEqual([{ values: [], used: 1 }]);
    expect(toSeed(plan({}, {}), rows, 0).usage).toEqual([{ values: [], used: 7 }]);
  });

  it.each([
    ['a selector on pods', plan({}, { selector: { matchLabels: { team: 'red' } } })],
    [
      'a selector on other labels of namespaces',
      plan({}, { namespaceSelector: { matchLabels: { a: 'b' } } }),
    ],
    ['scope AllClusters', plan({ budget: { limit: 10, period: 'Day', scope: 'AllClusters' } }, {})],
  ])('without the labels of a cluster, the history cannot tell for %s', (_, budget) => {
    expect(toSeedQuery(budget, 0)).toBeUndefined();
  });
});

describe('in a cluster', () => {
  const podOf = (agent: string, team?: string, more = {}) => ({
    namespace: 'agents',
    agent,
    labels: team === undefined ? {} : { team },
    ...more,
  });
  const cluster = {
    namespaces: new Map([
      ['agents', { tier: 'gold' }],
      ['idle', { tier: 'gold' }],
      ['edge', {}],
    ]),
    pods: [
      ...[podOf('red', 'red'), podOf('blue', 'blue'), podOf('mixed', 'red'), podOf('mixed'), podOf('bare')],
      podOf('pool', 'red', { claim: { names: { agent: 'claimed' } } }),
      podOf('red', 'blue', { namespace: 'idle' }),
      podOf('gateway', 'red', { namespace: 'edge', isGateway: true }),
    ],
  };
  const callers = [
    ...['red', 'blue', 'mixed', 'bare', 'gone', 'claimed', '(others)'].map((agent) => `agents/${agent}`),
    ...['idle/red', 'edge/caller', 'deleted/red', '(others)/red'],
  ];
  const lacks = (key: string) => ({ matchExpressions: [{ key, operator: 'DoesNotExist' }] });

  it.each([
    [{ selector: { matchLabels: { team: 'red' } } }, ['agents/red', 'agents/claimed', 'edge/caller']],
    [{ selector: lacks('team') }, ['agents/bare']],
    [{ namespaceSelector: { matchLabels: { tier: 'gold' } } }, callers.slice(0, 8)],
    [{ namespaceSelector: lacks('tier') }, ['edge/caller']],
    [{ selector: { matchLabels: { team: 'red' } }, namespaceSelector: lacks('tier') }, ['edge/caller']],
  ])('%j counts only the callers that it certainly selects', (spec, expected) => {
    const budget = { ...plan({}, spec), cluster: () => cluster };
    const counted = callers.filter((caller) => {
      const [namespace = '', agent = ''] = caller.split('/');
      return toSeed(budget, [rowOf(1, { namespace, agent })], 0).usage.length > 0;
    });
    expect(counted).toEqual(expected);
    expect(toSeedQuery(budget, 0)?.by).toEqual('selector' in spec ? ['namespace', 'agent'] : ['namespace']);
  });
});

describe('a seeded budget', () => {
  function start(limit: object, rows: readonly HistoryRow[]) {
    const budget = plan(limit);
    const { rule } = budget;
    const seeds = [toSeed(budget, rows, 0)];
    const decider = new Decider(BOUNDS, { saved: [] });
    const apply = (): void => {
      decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
      decider.budgets.setSeeds(seeds, 0);
    };
    const spentBy = (call: Partial<Call>, nowMs = 0): number => {
      decider.setWallClock(nowMs, nowMs);
      const row = decider.budgets.find(bucketOfCall(rule, createCall(call)), nowMs);
      return typeof row === 'string' ? Number.NaN : decider.budgets.figuresOf(row, nowMs).spent;
    };
    apply();
    return { apply, spentBy, keys: () => [...decider.budgets.namesOf(rule.id)].length };
  }

  it('is charged once, however often the policies are applied', () => {
    const { apply, spentBy } = start({}, [rowOf(6)]);
    apply();
    expect(spentBy({})).toBe(6);
  });

  it('lists a key before its first call only if the key is always verified', () => {
    const rows = [rowOf(6, { user: 'ann' })];
    expect([start({ per: ['tenant'] }, rows).keys(), start({ per: ['user'] }, rows).keys()]).toEqual([1, 0]);
  });

  it('carries no debt into the next period, because the earlier spending was allowed', () => {
    const { spentBy } = start({}, [rowOf(35)]);
    expect([spentBy({}), spentBy({}, DAY_MS)]).toEqual([35, 0]);
  });

  it('does not charge a key whose first call is in a later period', () => {
    expect(start({ per: ['user'] }, [rowOf(6, { user: 'ann' })]).spentBy({ user: 'ann' }, DAY_MS)).toBe(0);
  });

  it("does not charge a verified user's session for another user's session of the same name", () => {
    const rows = [rowOf(1, { session: 's', user: 'ann' }), rowOf(2, { session: 's', user: 'bob' })];
    const { spentBy } = start({ per: ['session'] }, rows);
    const verified = ['ann', 'bob', 'carl'].map((user) => spentBy({ user, userVerified: true }));
    expect([...verified, spentBy({ user: 'ann' })]).toEqual([1, 2, 0, 3]);
  });
});

describe('a stored seed', () => {
  const seedOf = (period: string): Seed => toSeed(plan({ budget: { limit: 1, period } }), [rowOf(1)], 0);

  it.each(['Day', 'Total'])('of period %s survives JSON', (period) => {
    expect(parseSeed(JSON.parse(JSON.stringify(seedOf(period))))).toEqual(seedOf(period));
  });

  it.each([{ ruleId: 1 }, { periodEndMs: 'soon' }, { usage: [{ values: [1], used: 1 }] }])(
    'is invalid with %j',
    (change) => {
      expect(parseSeed({ ...seedOf('Day'), ...change })).toBeUndefined();
    },
  );
});
