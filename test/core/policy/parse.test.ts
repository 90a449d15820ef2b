import { describe, expect, it } from 'vitest';
import { parsePolicies, parsePolicy } from '../../../core/policy/parse.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import { BAD_POLICIES } from './bad-policies.ts';
import {
  placesOf,
  problemsOf,
  withDollars,
  withLimit,
  withRate,
  withSpec,
  withTop,
  writtenLimit,
} from './policies.ts';

function validPolicy(document: unknown): Policy {
  const parsed = parsePolicy(document);
  if (parsed.kind === 'invalid') throw new Error(JSON.stringify(parsed.problems));
  return parsed.policy;
}

describe('parsePolicy validation', () => {
  const rows = BAD_POLICIES.map(([rule, document, path, value, fragment]) => ({
    rule,
    document,
    expected: {
      path,
      value: value === '' ? '' : expect.stringContaining(value),
      message: expect.stringContaining(fragment),
    },
  }));

  it.each(rows)('$rule', ({ document, expected }) => {
    expect(problemsOf(parsePolicy(document))).toEqual([expected]);
  });

  it('rejects a limit with more than one of rates, budget and max', () => {
    const parsed = parsePolicy(withLimit({ max: 5, budget: { limit: 5, period: 'Day' } }));
    expect(placesOf(parsed)).toEqual(['spec.limits[0]', 'spec.limits[0].max']);
    expect(problemsOf(parsed)[0]?.message).toContain('sets rates and budget and max: specify exactly one');
  });

  it('rejects invalid nested fields', () => {
    const parsed = parsePolicy(
      withSpec({
        limits: [
          writtenLimit({ rates: undefined, budget: { limit: 'x', period: 'Eon', timeZone: 'Mars/Crater' } }),
        ],
        adaptive: {
          targets: [{ upstreams: ['db'], latency: { percentile: 100, objective: '0.8s' } }],
          minPercent: 0,
        },
        longRunning: [{ tools: ['x'], resultTTL: 5 }],
        anomaly: { action: true },
      }),
    );
    expect(placesOf(parsed)).toEqual([
      'spec.limits[0].budget.limit',
      'spec.limits[0].budget.period',
      'spec.limits[0].budget.timeZone',
      'spec.adaptive.targets[0].latency.percentile',
      'spec.adaptive.targets[0].latency.objective',
      'spec.adaptive.minPercent',
      'spec.longRunning[0].resultTTL',
      'spec.anomaly.action',
    ]);
  });

  it.each([
    ['PST', 'America/Los_Angeles'],
    ['IST', 'Asia/Kolkata'],
    ['CST', 'America/Chicago'],
  ])('rejects the abbreviated time zone %s, but treats it as UTC in a stored policy', (timeZone, place) => {
    const document = withLimit({ rates: undefined, budget: { limit: 5, period: 'Day', timeZone } });
    expect(problemsOf(parsePolicy(document))).toMatchObject([
      { path: 'spec.limits[0].budget.timeZone', message: expect.stringContaining(`such as ${place}`) },
    ]);
    const stored = parsePolicy(document, 'stored');
    expect(stored).toMatchObject({
      warnings: [
        expect.stringMatching(/^spec\.limits\[0\]\.budget\.timeZone = "[A-Z]+": .*; until then UTC is used$/),
      ],
      policy: { limits: [{ bound: { calendar: { period: 'Day', timeZone: 'UTC' } } }] },
    });
  });

  it('rejects a ClusterRateLimitPolicy with a namespace', () => {
    const parsed = parsePolicy(withTop({ kind: 'ClusterRateLimitPolicy' }));
    expect(placesOf(parsed)).toEqual(['metadata.namespace']);
    expect(problemsOf(parsed)[0]?.message).toContain('only valid in a RateLimitPolicy');
  });
});

describe('parsePolicy reports every problem at once', () => {
  it("in document order, with a limit's cross-field errors next to its field errors", () => {
    const parsed = parsePolicy({
      apiVersion: 'v1',
      kind: 'RateLimitPolicy',
      metadata: { name: 'Bad' },
      spec: {
        limits: [
          writtenLimit({ name: 'A', unit: 'tokens', max: 5, window: '1m', warnAt: [50, 50, 200] }),
          {
            name: 'a',
            unit: 'Concurrency',
            rates: [
              { limit: 'x', window: '1m' },
              { window: '60s', strict: true },
            ],
          },
          writtenLimit({ name: 'a', rates: [{ limit: '1.5', burst: 1e16, window: 5 }] }),
        ],
        mode: 'On',
        unknown: 1,
      },
    });
    expect(placesOf(parsed)).toEqual([
      'apiVersion',
      'metadata.name',
      'spec.limits[0]',
      'spec.limits[0].name',
      'spec.limits[0].unit',
      'spec.limits[0].window',
      'spec.limits[0].warnAt[1]',
      'spec.limits[0].warnAt[2]',
      'spec.limits[1].rates',
      'spec.limits[1].rates[0].limit',
      'spec.limits[1].rates[1].limit',
      'spec.limits[1].rates[1].window',
      'spec.limits[2].name',
      'spec.limits[2].rates[0].limit',
      'spec.limits[2].rates[0].burst',
      'spec.limits[2].rates[0].window',
      'spec.mode',
      'spec.unknown',
    ]);
  });

  it('up to a hundred, followed by a count of the rest', () => {
    const unknown = Object.fromEntries(Array.from({ length: 150 }, (_, n) => [`field${n}`, n]));
    const problems = problemsOf(parsePolicy(withSpec(unknown)));
    expect(problems).toHaveLength(101);
    expect(problems[99]).toMatchObject({
      path: 'spec.field99',
      message: expect.stringContaining('valid fields are selector, mode'),
    });
    expect(problems[100]).toEqual({
      path: '',
      value: '',
      message: 'and 50 more problems: fix the first 100 and check again',
    });
  });
});

describe('parsePolicy accepts', () => {
  it('the smallest policy and fills in every default', () => {
    expect(parsePolicy(withTop({ metadata: { name: 'sample' } }))).toEqual({
      kind: 'valid',
      warnings: [],
      policy: {
        namespace: 'default',
        name: 'sample',
        selector: [],
        namespaceSelector: [],
        mode: 'Enforce',
        failureMode: 'Share',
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
        limits: [
          {
            name: 'calls',
            match: {},
            per: [],
            unit: 'Requests',
            bound: { kind: 'rates', rates: [{ limit: 5, windowMs: 60_000, burst: 5, strict: false }] },
            countsCacheReads: false,
            reserve: 'Learned',
            onLimit: { kind: 'Hold', maxWaitMs: undefined },
            warnAt: [80],
            mode: 'Enforce',
          },
        ],
      },
    });
  });

  it.each([
    [
      'limit 0, which forbids all calls',
      withRate({ limit: 0 }),
      { kind: 'rates', rates: [{ limit: 0, windowMs: 60_000, burst: 0, strict: false }] },
    ],
    [
      'a negative zero as zero',
      withRate({ limit: -0 }),
      { kind: 'rates', rates: [{ limit: 0, windowMs: 60_000, burst: 0, strict: false }] },
    ],
    [
      'burst 0 with limit 0',
      withRate({ limit: 0, burst: 0 }),
      { kind: 'rates', rates: [{ limit: 0, windowMs: 60_000, burst: 0, strict: false }] },
    ],
    [
      'max 0, which forbids all calls',
      withLimit({ unit: 'Concurrency', rates: undefined, max: 0 }),
      { kind: 'max', max: 0 },
    ],
    [
      'dollars with micro-dollar precision',
      withDollars('0.000001'),
      { kind: 'rates', rates: [{ limit: 1, windowMs: 3_600_000, burst: 1, strict: false }] },
    ],
    [
      'whole dollars without quotes',
      withDollars(25),
      { kind: 'rates', rates: [{ limit: 25e6, windowMs: 3_600_000, burst: 25e6, strict: false }] },
    ],
    [
      'the longest window',
      withRate({ window: '744h' }),
      { kind: 'rates', rates: [{ limit: 5, windowMs: 2_678_400_000, burst: 5, strict: false }] },
    ],
    [
      'the largest limit',
      withRate({ limit: '1000000G' }),
      { kind: 'rates', rates: [{ limit: 1e15, windowMs: 60_000, burst: 1e15, strict: false }] },
    ],
    [
      'a strict count of up to 100, whose bucket equals the limit',
      withRate({ limit: 100, strict: true }),
      { kind: 'rates', rates: [{ limit: 100, windowMs: 60_000, burst: 100, strict: true }] },
    ],
    [
      'a strict limit, whose bucket is a fifth of it, rounded up',
      withRate({ limit: 101, strict: true }),
      { kind: 'rates', rates: [{ limit: 101, windowMs: 60_000, burst: 21, strict: true }] },
    ],
    [
      'a strict limit with room for the largest call',
      withLimit({ unit: 'TotalTokens', rates: [{ limit: 100, window: '1m', burst: 99, strict: true }] }),
      { kind: 'rates', rates: [{ limit: 100, windowMs: 60_000, burst: 99, strict: true }] },
    ],
    [
      'a strict limit of two, with a burst of one and a refill of one',
      withLimit({ unit: 'TotalTokens', rates: [{ limit: 2, window: '1m', strict: true }] }),
      { kind: 'rates', rates: [{ limit: 2, windowMs: 60_000, burst: 1, strict: true }] },
    ],
    [
      'the largest supported session limit',
      withLimit({ unit: 'Sessions', per: ['user'], rates: [{ limit: '10k', window: '10m' }] }),
      { kind: 'rates', rates: [{ limit: 10_000, windowMs: 600_000, burst: 10_000, strict: false }] },
    ],
    [
      'compute time in seconds',
      withLimit({ unit: 'ComputeSeconds', rates: [{ limit: 90, window: '1m', burst: 5 }] }),
      { kind: 'rates', rates: [{ limit: 90_000, windowMs: 60_000, burst: 5_000, strict: false }] },
    ],
  ])('%s', (_, document, bound) => {
    // JSON has no negative zero. toStrictEqual distinguishes -0 from 0, whereas toEqual would not.
    expect(validPolicy(document).limits[0]?.bound).toStrictEqual(bound);
  });

  it.each([
    ['only restricted tools', { limits: undefined, restrictedTools: ['delete_*'] }, ['delete_*'], undefined],
    ['only allowed tools', { limits: undefined, allowedTools: ['a', 'b?'] }, [], ['a', 'b?']],
    ['an empty list of allowed tools', { limits: undefined, allowedTools: [] }, [], []],
  ])('%s', (_, spec, restrictedTools, allowedTools) => {
    expect(validPolicy(withSpec(spec))).toMatchObject({ limits: [], restrictedTools, allowedTools });
  });

  it('a policy with namespace and agent selectors', () => {
    const document = {
      ...withSpec({
        selector: {
          matchLabels: { app: 'review' },
          matchExpressions: [{ key: 'tier', operator: 'NotIn', values: ['a', 'b'] }],
        },
        namespaceSelector: { matchExpressions: [{ key: 'team', operator: 'Exists', values: [] }] },
      }),
      kind: 'ClusterRateLimitPolicy',
      metadata: { name: 'everywhere' },
    };
    expect(validPolicy(document)).toMatchObject({
      namespace: undefined,
      name: 'everywhere',
      selector: [
        { operator: 'In', key: 'app', values: ['review'] },
        { operator: 'NotIn', key: 'tier', values: ['a', 'b'] },
      ],
      namespaceSelector: [{ operator: 'Exists', key: 'team' }],
    });
    const everywhere = withTop({ kind: 'ClusterRateLimitPolicy', metadata: { name: 'a' } });
    expect(validPolicy(everywhere)).toMatchObject({ selector: [], namespaceSelector: [] });
  });

  it('the fields that the API server and the operator add to a resource', () => {
    const metadata = {
      name: 'sample',
      namespace: 'agents',
      labels: { app: 'x' },
      annotations: { 'kubectl.kubernetes.io/last-applied-configuration': '{}' },
      uid: 'c0ffee',
      resourceVersion: '12',
      generation: 3,
      creationTimestamp: null,
      managedFields: [{ manager: 'kubectl', fieldsV1: { 'f:spec': {} } }],
    };
    expect(parsePolicy(withTop({ metadata, status: { conditions: [] } })).kind).toBe('valid');
  });

  it('`per` and `warnAt` in any order, and normalizes them', () => {
    const [limit] = validPolicy(withLimit({ per: ['model', 'user', 'agent'], warnAt: [95, 50] })).limits;
    expect(limit).toMatchObject({ per: ['agent', 'user', 'model'], warnAt: [50, 95] });
  });

  it.each<[string, Record<string, unknown>]>([
    ['a forbidden model', { match: { models: ['x'] }, rates: [{ limit: 0, window: '1m' }] }],
    ['a forbidden tool', { match: { tools: ['x'] }, rates: [{ limit: 0, window: '1m' }] }],
    ['a tool match on HTTP calls', { match: { kinds: ['HTTP'], tools: ['x'] } }],
    ['a model match on both kinds of call', { match: { kinds: ['HTTP', 'LLM'], models: ['x'] } }],
    ['a dollar limit on both kinds of call', { unit: 'USD', match: { kinds: ['HTTP', 'LLM'] } }],
    ['a token limit on one model', { unit: 'TotalTokens', match: { kinds: ['LLM'], models: ['x'] } }],
    ['no warning thresholds with limit 0', { rates: [{ limit: 0, window: '1m' }], warnAt: [] }],
  ])('a setting that has an effect: %s', (_, changes) => {
    expect(validPolicy(withLimit(changes)).limits).toHaveLength(1);
  });

  it("a limit's own mode and reserve, which override the defaults", () => {
    const limits = [
      writtenLimit({ name: 'a' }),
      writtenLimit({ name: 'b', mode: 'Enforce' }),
      writtenLimit({ name: 'c', unit: 'USD' }),
      writtenLimit({ name: 'd', unit: 'USD', reserve: 'Strict' }),
      writtenLimit({ name: 'e', unit: 'InputTokens', reserve: 'Strict' }),
    ];
    const parsed = validPolicy(withSpec({ mode: 'Shadow', limits })).limits;
    expect(parsed.map(({ mode }) => mode)).toEqual(['Shadow', 'Enforce', 'Shadow', 'Shadow', 'Shadow']);
    expect(parsed.map(({ reserve }) => reserve)).toEqual([
      'Learned',
      'Learned',
      'Learned',
      'Strict',
      'Strict',
    ]);
  });
});

describe('parsePolicy warns', () => {
  const warningsOf = (document: unknown) => {
    const parsed = parsePolicy(document);
    return parsed.kind === 'valid' ? parsed.warnings : [];
  };

  it('about a burst only if the burst is smaller than half a second of refill', () => {
    const rates = [
      { limit: 120, window: '1m', burst: 1 },
      { limit: 1201, window: '10m', burst: 1 },
    ];
    expect(warningsOf(withLimit({ rates }))).toEqual([
      expect.stringContaining('spec.limits[0].rates[1].burst is less than half a second of the rate'),
    ]);
  });

  it('about a limit that callers can multiply by inventing keys, unless another limit bounds the total', () => {
    const perUser = writtenLimit({ name: 'users', per: ['user'] });
    expect(warningsOf(withSpec({ limits: [perUser] }))).toEqual([
      expect.stringContaining('spec.limits[0].per counts each user separately'),
    ]);
    const perAgent = writtenLimit({ name: 'agents', per: ['agent'] });
    expect(warningsOf(withSpec({ limits: [perUser, perAgent] }))).toEqual([]);
  });

  it('about tools only if the policy mentions them', () => {
    const limits = [writtenLimit({ match: { models: ['m'], when: 'call.model != "x"' } })];
    expect(warningsOf(withSpec({ limits }))).toEqual([]);
  });
});

describe('parsePolicies', () => {
  const named = (name: string, namespace?: string) => withTop({ metadata: { name, namespace } });

  it('preserves document order and reports a duplicate namespace and name on the later document', () => {
    const parsed = parsePolicies([named('a'), null, named('a', 'other'), named('a', 'default'), named('b')]);
    expect(parsed.map(({ kind }) => kind)).toEqual(['valid', 'invalid', 'valid', 'invalid', 'valid']);
    expect(parsed[3]).toEqual({
      kind: 'invalid',
      problems: [
        {
          path: 'metadata.name',
          value: '"a"',
          message: expect.stringContaining('duplicates the name of document 1 of this set'),
        },
      ],
    });
  });

  it("reports a duplicate along with the document's other problems", () => {
    const [, second] = parsePolicies([named('a'), { ...named('a'), spec: {} }]);
    expect(placesOf(second)).toEqual(['metadata.name', 'spec']);
  });

  it('allows a cluster policy and a namespaced policy to share a name', () => {
    const cluster = withTop({ kind: 'ClusterRateLimitPolicy', metadata: { name: 'a' } });
    const [, second] = parsePolicies([named('a'), cluster]);
    expect(placesOf(second)).toEqual([]);
    const [, again] = parsePolicies([cluster, cluster]);
    expect(placesOf(again)).toEqual(['metadata.name']);
  });
});
