import { describe, expect, it } from 'vitest';
import type { Limit, Match, Policy } from '../../../../core/policy/policy.ts';
import { warnAboutPartitions } from '../../../../core/policy/warnings/partition-warnings.ts';

function limit(per: Limit['per'], given: Partial<Limit> = {}): Limit {
  return {
    name: 'limit',
    match: {},
    per,
    unit: 'Requests',
    bound: { kind: 'rates', rates: [{ limit: 5, windowMs: 1_000, burst: 5, strict: false }] },
    countsCacheReads: false,
    reserve: 'Learned',
    onLimit: { kind: 'Deny' },
    warnAt: [],
    mode: 'Enforce',
    ...given,
  };
}

function warningsOf(limits: readonly Limit[]): string[] {
  const policy: Policy = {
    namespace: 'agents',
    name: 'policy',
    selector: [],
    namespaceSelector: [],
    mode: 'Enforce',
    failureMode: 'Share',
    limits,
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
  return warnAboutPartitions(policy);
}

const models = (...globs: string[]): { match: Match } => ({ match: { models: globs } });
const tools = (...globs: string[]): { match: Match } => ({ match: { tools: globs } });
const forbidding: Limit['bound'] = {
  kind: 'rates',
  rates: [{ limit: 0, windowMs: 1_000, burst: 0, strict: false }],
};

/** `partition` triggers a warning exactly when no other limit bounds the total. */
const ROWS: readonly (readonly [
  rule: string,
  partition: Limit,
  beside: readonly Limit[],
  isWarned: boolean,
])[] = [
  ['per user', limit(['user']), [], true],
  ['per session', limit(['session']), [], true],
  ['per user and model', limit(['user', 'model']), [], true],
  ['per session and tool', limit(['session', 'tool']), [], true],
  ['per agent and user', limit(['agent', 'user']), [], true],
  ['per agent', limit(['agent']), [], false],
  ['per model', limit(['model']), [], false],
  ['not keyed', limit([]), [], false],
  ['a per-user limit of 0', limit(['user'], { bound: forbidding }), [], false],
  ['a per-user max of 0', limit(['user'], { bound: { kind: 'max', max: 0 } }), [], false],
  ['with a per-agent bound', limit(['user']), [limit(['agent'])], false],
  ['with a global bound', limit(['session']), [limit([])], false],
  ['with a per-model bound', limit(['user']), [limit(['model'])], false],
  ['with another caller-keyed limit', limit(['user']), [limit(['session'])], true],
  ['with a Shadow bound', limit(['user']), [limit([], { mode: 'Shadow' })], true],
  ['in Shadow mode itself', limit(['user'], { mode: 'Shadow' }), [limit([], { mode: 'Shadow' })], false],
  ['with a bound in another unit', limit(['user'], { unit: 'TotalTokens' }), [limit([])], true],
  ['calls, with a bound on tokens', limit(['user']), [limit([], { unit: 'TotalTokens' })], true],
  [
    'input tokens, with a bound on total tokens',
    limit(['user'], { unit: 'InputTokens' }),
    [limit([], { unit: 'TotalTokens' })],
    false,
  ],
  [
    'input tokens, with a bound on output tokens',
    limit(['user'], { unit: 'InputTokens' }),
    [limit([], { unit: 'OutputTokens' })],
    true,
  ],
  [
    'total tokens, with a bound on input tokens',
    limit(['user'], { unit: 'TotalTokens' }),
    [limit([], { unit: 'InputTokens' })],
    true,
  ],
  [
    'tokens, with a bound on dollars',
    limit(['user'], { unit: 'OutputTokens' }),
    [limit([], { unit: 'USD' })],
    false,
  ],
  [
    'dollars, with a bound on tokens',
    limit(['user'], { unit: 'USD' }),
    [limit([], { unit: 'TotalTokens' })],
    true,
  ],
  ['tool calls, with a bound on requests', limit(['user'], { unit: 'ToolCalls' }), [limit([])], false],
  ['concurrency, with a bound on requests', limit(['user'], { unit: 'Concurrency' }), [limit([])], true],
  ['all models, with a bound on some', limit(['user']), [limit([], models('gpt-*'))], true],
  ['some models, with a bound on all', limit(['user'], models('gpt-*')), [limit([])], false],
  [
    'some models, with a bound on more',
    limit(['user'], models('gpt-4*', 'gpt-5')),
    [limit([], models('o1', 'gpt-*'))],
    false,
  ],
  [
    'some models, with a bound on fewer',
    limit(['user'], models('gpt-*')),
    [limit([], models('gpt-4*'))],
    true,
  ],
  [
    'a * glob, with a bound on a ? glob',
    limit(['user'], models('gpt-*')),
    [limit([], models('gpt-?'))],
    true,
  ],
  ['the same ? glob in both', limit(['user'], models('gpt-?')), [limit([], models('gpt-?'))], false],
  [
    'tools, with a bound on the same tools in upper case',
    limit(['user'], tools('Send_*')),
    [limit([], tools('send_*'))],
    false,
  ],
  [
    'tools, with a bound on other tools',
    limit(['user'], tools('send_*')),
    [limit([], tools('delete_*'))],
    true,
  ],
  [
    'upstreams, with a bound on other upstreams',
    limit(['user'], { match: { upstreams: ['a'] } }),
    [limit([], { match: { upstreams: ['b'] } })],
    true,
  ],
  [
    'all call kinds, with a bound on model calls',
    limit(['user']),
    [limit([], { match: { kinds: ['LLM'] } })],
    true,
  ],
  [
    'tokens, with a bound on the tokens of model calls',
    limit(['user'], { unit: 'USD' }),
    [limit([], { unit: 'USD', match: { kinds: ['LLM'] } })],
    false,
  ],
  [
    'models, with a bound on model calls',
    limit(['user'], models('m')),
    [limit([], { match: { kinds: ['LLM'] } })],
    false,
  ],
  [
    'tools, with a bound on model calls',
    limit(['user'], tools('x')),
    [limit([], { match: { kinds: ['LLM'] } })],
    true,
  ],
  [
    'all calls, with a bound that has an expression',
    limit(['user']),
    [limit([], { match: { when: 'true' } })],
    true,
  ],
  [
    'an expression, with a bound on all calls',
    limit(['user'], { match: { when: 'true' } }),
    [limit([])],
    false,
  ],
  [
    'the same expression in both',
    limit(['user'], { match: { when: 'true' } }),
    [limit([], { match: { when: 'true' } })],
    false,
  ],
  [
    'each call kind, with a separate bound for each',
    limit(['user'], { match: { kinds: ['LLM', 'HTTP'] } }),
    [limit([], { match: { kinds: ['LLM'] } }), limit([], { match: { kinds: ['HTTP'] } })],
    false,
  ],
];

describe('limits keyed by caller-supplied values', () => {
  it.each(ROWS)('trigger a warning unless their total is bounded: %s', (_, partition, beside, isWarned) => {
    expect(
      warningsOf([...beside, partition]).some((text) => text.startsWith(`spec.limits[${beside.length}].`)),
    ).toBe(isWarned);
  });

  it('are each reported with the unbounded key part and a fix', () => {
    expect(warningsOf([limit(['user', 'session']), limit(['session'], { unit: 'USD' })])).toEqual([
      'spec.limits[0].per counts each user separately, and no limit in this policy caps their combined Requests: ' +
        'an agent that supplies N different names can spend N times this limit; add a limit with the same unit and match, ' +
        'and without user, session or tag in per',
      expect.stringContaining(
        'spec.limits[1].per counts each session separately, and no limit in this policy caps their combined USD',
      ),
    ]);
  });
});
