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
  ['users apart', limit(['user']), [], true],
  ['sessions apart', limit(['session']), [], true],
  ['users apart by model', limit(['user', 'model']), [], true],
  ['sessions apart by tool', limit(['session', 'tool']), [], true],
  ['users of each agent apart', limit(['agent', 'user']), [], true],
  ['agents apart', limit(['agent']), [], false],
  ['models apart', limit(['model']), [], false],
  ['all together', limit([]), [], false],
  ['users who may do nothing', limit(['user'], { bound: forbidding }), [], false],
  ['no slots for any user', limit(['user'], { bound: { kind: 'max', max: 0 } }), [], false],
  ['beside a bound on the agent', limit(['user']), [limit(['agent'])], false],
  ['beside a bound on all', limit(['session']), [limit([])], false],
  ['beside a bound on each model', limit(['user']), [limit(['model'])], false],
  ['beside one that is apart too', limit(['user']), [limit(['session'])], true],
  ['beside a Shadow bound', limit(['user']), [limit([], { mode: 'Shadow' })], true],
  ['in Shadow itself', limit(['user'], { mode: 'Shadow' }), [limit([], { mode: 'Shadow' })], false],
  ['beside another unit', limit(['user'], { unit: 'TotalTokens' }), [limit([])], true],
  ['calls beside tokens', limit(['user']), [limit([], { unit: 'TotalTokens' })], true],
  [
    'input beside all tokens',
    limit(['user'], { unit: 'InputTokens' }),
    [limit([], { unit: 'TotalTokens' })],
    false,
  ],
  [
    'input beside output',
    limit(['user'], { unit: 'InputTokens' }),
    [limit([], { unit: 'OutputTokens' })],
    true,
  ],
  [
    'all tokens beside input',
    limit(['user'], { unit: 'TotalTokens' }),
    [limit([], { unit: 'InputTokens' })],
    true,
  ],
  ['tokens beside dollars', limit(['user'], { unit: 'OutputTokens' }), [limit([], { unit: 'USD' })], false],
  ['dollars beside tokens', limit(['user'], { unit: 'USD' }), [limit([], { unit: 'TotalTokens' })], true],
  ['tool calls beside requests', limit(['user'], { unit: 'ToolCalls' }), [limit([])], false],
  ['slots beside requests', limit(['user'], { unit: 'Concurrency' }), [limit([])], true],
  ['all models beside some', limit(['user']), [limit([], models('gpt-*'))], true],
  ['some models beside all', limit(['user'], models('gpt-*')), [limit([])], false],
  [
    'some models beside more',
    limit(['user'], models('gpt-4*', 'gpt-5')),
    [limit([], models('o1', 'gpt-*'))],
    false,
  ],
  ['some models beside fewer', limit(['user'], models('gpt-*')), [limit([], models('gpt-4*'))], true],
  ['any ending beside one letter', limit(['user'], models('gpt-*')), [limit([], models('gpt-?'))], true],
  ['the same one letter', limit(['user'], models('gpt-?')), [limit([], models('gpt-?'))], false],
  ['tools beside tools in capitals', limit(['user'], tools('Send_*')), [limit([], tools('send_*'))], false],
  ['tools beside other tools', limit(['user'], tools('send_*')), [limit([], tools('delete_*'))], true],
  [
    'upstreams beside others',
    limit(['user'], { match: { upstreams: ['a'] } }),
    [limit([], { match: { upstreams: ['b'] } })],
    true,
  ],
  ['all kinds beside model calls', limit(['user']), [limit([], { match: { kinds: ['LLM'] } })], true],
  [
    'tokens beside tokens of model calls',
    limit(['user'], { unit: 'USD' }),
    [limit([], { unit: 'USD', match: { kinds: ['LLM'] } })],
    false,
  ],
  [
    'models beside model calls',
    limit(['user'], models('m')),
    [limit([], { match: { kinds: ['LLM'] } })],
    false,
  ],
  ['tools beside model calls', limit(['user'], tools('x')), [limit([], { match: { kinds: ['LLM'] } })], true],
  ['all beside some by an expression', limit(['user']), [limit([], { match: { when: 'true' } })], true],
  ['some by an expression beside all', limit(['user'], { match: { when: 'true' } }), [limit([])], false],
  [
    'what one expression selects',
    limit(['user'], { match: { when: 'true' } }),
    [limit([], { match: { when: 'true' } })],
    false,
  ],
  [
    'each kind beside a bound of its own',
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
      'spec.limits[0].per counts each user apart, and no limit here bounds the same Requests of all of them together: ' +
        'an agent that names N of them can spend N times this limit; add a limit with the same unit and match whose ' +
        'per has no user, session or tag',
      expect.stringContaining(
        'spec.limits[1].per counts each session apart, and no limit here bounds the same USD',
      ),
    ]);
  });
});
