// Labels, claims, tags, overrides and scope, from a written policy to its rules and warnings.

import { describe, expect, it } from 'vitest';
import { UNKNOWN } from '../../../core/call/call.ts';
import { parsePolicy } from '../../../core/policy/parse.ts';
import { toRules } from '../../../core/policy/plan.ts';
import { compileWhen, readWhen } from '../../../core/policy/when/when.ts';
import { createCall } from '../sample-rules.ts';
import { withLimit, withSpec, writtenLimit } from './policies.ts';

function parse(document: unknown) {
  const parsed = parsePolicy(document);
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed;
}

function ruleOf(limit: Record<string, unknown>) {
  const { policy } = parse(withLimit(limit));
  return policy.limits.flatMap((each) => toRules(policy, each, 1, true))[0];
}

describe('custom key parts', () => {
  it('identify the same buckets regardless of their order', () => {
    const per = ['tag:a', 'label:example.com/team', 'user', 'claim:b'];
    expect(ruleOf({ per })?.per).toEqual(['user', 'claim:b', 'label:example.com/team', 'tag:a']);
    expect(ruleOf({ per: per.toReversed() })?.id).toBe(ruleOf({ per })?.id);
  });

  it('are collected only from per, match.keys and expressions', () => {
    const reading = (part: string) => `call.keys["${part}"] == "tag:no"`;
    const match = { keys: { 'claim:b': ['x'] }, when: reading('tag:c') };
    const { policy } = parse(
      withSpec({
        limits: [writtenLimit({ per: ['label:a'], match })],
        restrictedCalls: [{ tools: ['a'], when: reading('tag:d') }],
        requireApproval: [{ tools: ['b'], when: '[call].exists(c, c["keys"]["tag:e"] == "")' }],
      }),
    );
    expect(policy.customParts).toEqual(['claim:b', 'label:a', 'tag:c', 'tag:d', 'tag:e']);
    expect(parse(withSpec({})).policy).not.toHaveProperty('customParts');
  });

  it.each([
    ['has the expected value', { 'label:team': 'sales' }, true],
    ['has another value', { 'label:team': 'legal' }, false],
    ['has no value', { 'label:team': UNKNOWN }, false],
    ['started before any policy used the key part', undefined, true],
  ])('can be compared in an expression for a call that %s', (_, keys, holds) => {
    expect(compileWhen('call.keys["label:team"] == "sales"')(createCall({ keys }))).toBe(holds);
  });

  it('read as an empty string in an expression when missing', () => {
    expect(compileWhen('call.keys["tag:a"] != ""')(createCall({ keys: { 'tag:a': UNKNOWN } }))).toBe(false);
  });

  it.each([
    'call.keys.team == "a"',
    'call.keys["team"] == "a"',
    'call.keys[call.user] == "a"',
    '"label:team" in call.keys',
    'size(call["keys"]) > 0',
    '[call].exists(c, c.keys.exists(k, k == "a"))',
  ])('are rejected when written as %s', (source) => {
    expect(readWhen(source)).toMatchObject({ message: expect.stringContaining('call.keys["label:team"]') });
  });

  it('do not shadow a tool argument named `keys`', () => {
    expect(readWhen('call.args.keys.exists(k, k.keys == "a")').kind).toBe('valid');
  });
});

describe('an override', () => {
  const rate = (fields: object) => ({ rates: [{ window: '1m', ...fields }] });

  it.each([
    ['a rate', rate({ limit: 10 }), 40, { capacity: 40, limit: 40 }],
    ['a rate with a burst', rate({ limit: 10, burst: 5 }), 40, { capacity: 20, limit: 40 }],
    ['a rate with a small burst', rate({ limit: 100, burst: 2 }), 3, { capacity: 1, limit: 3 }],
    ['a strict rate', rate({ limit: 200, strict: true }), 1_000, { capacity: 200, limit: 800 }],
    ['a strict rate of 0', rate({ limit: 0, strict: true }), 7, { capacity: 7, side: 'Log' }],
    ['a rate of 0 with warnings', { ...rate({ limit: 0 }), warnAt: [50] }, 7, { capacity: 7 }],
    ['a budget', { rates: undefined, budget: { limit: 5, period: 'Day' } }, '2k', { capacity: 2_000 }],
    ['slots', { rates: undefined, unit: 'Concurrency', max: 2 }, 0, { capacity: 0 }],
  ])('resizes the existing buckets of %s', (_, fields, limit, shape) => {
    const until = '2027-03-01T01:00:00+01:00';
    const rule = ruleOf({
      per: ['label:a'],
      overrides: [{ key: { 'label:a': 'x' }, limit, until }],
      ...fields,
    });
    expect(rule?.overrides).toMatchObject([{ untilMs: Date.UTC(2027, 2), rule: { id: rule?.id, shape } }]);
  });

  it.each([
    [{ user: 'ann@*' }, 6, 'user'],
    [{ session: 'a' }, 6, 'session'],
    [{ agent: 'a' }, 6, 'agent'],
    [{ 'label:team': 'a', 'tag:job': 'b' }, 6, 'tag:job'],
    [{ 'claim:team': 'unknown' }, 6, 'claim:team'],
    [{ user: 'ann' }, 5, undefined],
    [{ 'label:team': 'a', 'claim:team': 'b' }, 6, undefined],
  ])(
    'with key %j and limit %i (base limit 5) triggers a warning about this key part: %s',
    (key, limit, part) => {
      const { warnings } = parse(withLimit({ per: Object.keys(key), overrides: [{ key, limit }] }));
      expect(
        warnings.flatMap((each) => /overrides\[0\] raises the limit based on (\S+),/.exec(each)?.[1] ?? []),
      ).toEqual(part === undefined ? [] : [part]);
    },
  );
});

describe('a per-tag limit', () => {
  const forTeams = (...globs: string[]) => ({ match: { keys: { 'label:team': globs } } });
  const forbidding = {
    rates: [{ limit: 0, window: '1m' }],
    overrides: [{ key: { 'tag:job': '*' }, limit: 1 }],
  };

  it.each([
    ['is bounded by a per-label limit', {}, { per: ['label:team'] }, false],
    ['is bounded by a limit for more teams', forTeams('sales'), forTeams('*'), false],
    ['is not bounded by another per-tag limit', {}, { per: ['tag:other'] }, true],
    ['is not bounded by a limit for fewer calls', {}, forTeams('*'), true],
    [
      'is not bounded by a limit on all teams if it matches calls without a team',
      forTeams('unknown'),
      forTeams('*'),
      true,
    ],
    ['needs a bound for its overrides even if it is 0', forbidding, { unit: 'InputTokens' }, true],
  ])('%s', (_, own, other, warns) => {
    const limits = [writtenLimit({ per: ['tag:job'], ...own }), writtenLimit({ name: 'other', ...other })];
    const { warnings } = parse(withSpec({ limits }));
    expect(warnings.some((each) => each.includes('counts each tag:job separately'))).toBe(warns);
  });
});

it('only an enforced budget with scope AllClusters spans clusters, and the scope does not change bucket ids', () => {
  const rules = [['AllClusters'], ['AllClusters', 'Shadow'], ['Cluster'], []].map(([scope, mode]) =>
    ruleOf({ rates: undefined, budget: { limit: 5, period: 'Day', scope }, mode }),
  );
  expect(rules.map((rule) => rule?.spansClusters)).toEqual([true, undefined, undefined, undefined]);
  expect(new Set(rules.map((rule) => rule?.id)).size).toBe(1);
});
