import { expect, it } from 'vitest';
import { isAdded, isOnlyReported, toPausedRule, toShrunkRule } from '../../../core/adaptive/added-rules.ts';
import { WHOLE_UPSTREAM } from '../../../core/adaptive/watch-scope.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createRule } from '../sample-rules.ts';

const RATE = createRule({
  shape: { capacity: 600, limit: 600, windowMs: 60_000 },
  unit: 'TotalTokens',
  match: { upstreams: ['*'], models: ['m'] },
  per: ['user'],
  warnAt: [80],
  strict: true,
  shared: true,
  adaptive: { targets: [], minPercent: 5, mode: 'Enforce' },
});
const MAX = createRule({ shape: { capacity: 50, limit: 0, windowMs: 0 }, unit: 'Concurrency' });

const at = (rule: LimitRule, upstream: string) => ({ rule, upstream, scope: WHOLE_UPSTREAM });

it('an added rule counts all calls to one upstream in this process only', () => {
  const { adaptive, ...written } = RATE;
  expect(toShrunkRule(at(RATE, 'openai'), 20)).toStrictEqual({
    ...written,
    id: `${RATE.id}/openai:shrunk`,
    limit: 'limit:shrunk',
    unit: 'Requests',
    unitIndex: UNIT_INDEX.Requests,
    quota: 200,
    shape: { capacity: 5, limit: 200, windowMs: 10_000 },
    match: { upstreams: ['openai'], models: ['m'] },
    per: [],
    warnAt: [],
    strict: false,
    shared: false,
  });
});

it('a reduced limit is rounded up and allows at least one call', () => {
  expect([0, 0.11].map((calls) => toShrunkRule(at(RATE, 'u'), calls).quota)).toEqual([1, 2]);
  expect([0, 2.1].map((calls) => toShrunkRule(at(MAX, 'u'), calls))).toMatchObject(
    [1, 3].map((quota) => ({ unit: 'Concurrency', quota, shape: { capacity: quota, windowMs: 0 } })),
  );
});

it('the rule added for a pause is a rate of one call per millisecond, even under a concurrency limit', () => {
  expect(toPausedRule(at(MAX, 'u'), 0)).toMatchObject({
    unit: 'Requests',
    shape: { limit: 1_000, windowMs: 1_000 },
  });
});

it('added rules are identified by their names', () => {
  const rules = [RATE, toShrunkRule(at(RATE, 'u'), 1), toPausedRule(at(RATE, 'u'), 0)];
  expect(rules.map(({ limit }) => isAdded(limit))).toEqual([false, true, true]);
});

it('added rules are not enforced when the policy or its adaptive section is in Shadow mode', () => {
  const adaptive = { targets: [], minPercent: 5, mode: 'Shadow' } as const;
  const rules = [RATE, { ...RATE, shadow: true }, { ...RATE, adaptive }];
  expect(rules.map(isOnlyReported)).toEqual([false, true, true]);
});
