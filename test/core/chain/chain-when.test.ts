// Which limits with expressions apply to a call.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Call, UNREADABLE_MODEL } from '../../../core/call/call.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createCall, createRule } from '../sample-rules.ts';
import { createChains, MAX_CHAINS } from './chain-world.ts';

const SHAPE = { capacity: 5, limit: 1, windowMs: 1_000 };

/** Each rule with an equivalent predicate in plain code. */
const MEANT: readonly (readonly [LimitRule, (call: Call) => boolean])[] = [
  [createRule({ limit: 'all', shape: SHAPE }), () => true],
  [
    createRule({ limit: 'path', shape: SHAPE, match: { when: 'call.path.startsWith("/a")' } }),
    ({ path }) => path.startsWith('/a'),
  ],
  [
    createRule({ limit: 'user', shape: SHAPE, per: ['user'], match: { when: 'call.user != "u0"' } }),
    ({ user }) => user !== 'u0',
  ],
  [
    createRule({
      limit: 'large',
      shape: SHAPE,
      match: { kinds: ['LLM'], when: 'call.inputTokens > 10 || call.args.x == 1' },
    }),
    ({ kind, model, inputTokens, args }) =>
      model === UNREADABLE_MODEL ||
      (kind === 'LLM' && (inputTokens > 10 || args === undefined || args.x === 1)),
  ],
  [
    createRule({ limit: 'model', shape: SHAPE, shadow: true, match: { when: 'call.model == "m1"' } }),
    ({ model }) => model === 'm1' || model === UNREADABLE_MODEL,
  ],
  [
    createRule({
      limit: 'session',
      shape: SHAPE,
      match: { upstreams: ['open*'], when: 'call.session in ["s1", "s2"]' },
    }),
    ({ upstream, session }) => upstream === 'openai' && ['s1', 's2'].includes(session),
  ],
];

const calls = fc
  .record({
    kind: fc.constantFrom('LLM' as const, 'HTTP' as const),
    user: fc.constantFrom('u0', 'u1', 'u2'),
    session: fc.constantFrom('s0', 's1', 's2', 's3'),
    path: fc.constantFrom('/a', '/a/b', '/b', ''),
    model: fc.constantFrom('m0', 'm1', UNREADABLE_MODEL),
    upstream: fc.constantFrom('openai', 'other'),
    inputTokens: fc.constantFrom(0, 10, 11),
    args: fc.constantFrom(undefined, { x: 1 }, { x: 2 }),
  })
  .map((given) => createCall(given));

/** A call that counts how often its path is read. */
function countingCall(given: Partial<Call>): { call: Call; reads: () => number } {
  let reads = 0;
  const call = Object.defineProperty({ ...createCall(given) }, 'path', {
    get: () => {
      reads += 1;
      return '/a';
    },
  });
  return { call, reads: () => reads };
}

describe('a limit with an expression', () => {
  it('applies only to the calls that satisfy the expression, regardless of cached bucket chains', async () => {
    const rules = MEANT.map(([rule]) => rule);
    await fc.assert(
      fc.property(fc.array(calls, { minLength: 1, maxLength: 60 }), (made) => {
        const { chains } = createChains(rules);
        for (const call of made) {
          const wanted = MEANT.filter(([, holds]) => holds(call)).map(([{ limit }]) => limit);
          expect(chains.chainOf(call, 0).rules.map(({ limit }) => limit)).toEqual(wanted);
          expect(chains.size).toBeLessThanOrEqual(MAX_CHAINS);
        }
      }),
      { numRuns: 300 },
    );
  });

  it('caches one bucket chain for all calls with the same expression result, so memory stays bounded', () => {
    const { chains } = createChains([
      createRule({ shape: SHAPE, match: { when: 'call.path.startsWith("/a")' } }),
    ]);
    const one = chains.chainOf(createCall({ path: '/a/1', session: 's1' }), 0);
    const other = chains.chainOf(createCall({ path: '/b' }), 0);
    for (let i = 0; i < 100; i++) {
      expect(chains.chainOf(createCall({ path: `/a/${i}`, session: `s${i}` }), 0)).toBe(one);
      expect(chains.chainOf(createCall({ path: `/b/${i}` }), 0)).toBe(other);
    }
    expect(chains.size).toBe(2);
  });

  it('evaluates a shared expression once per call, and not at all if the other match conditions fail', () => {
    const match = { upstreams: ['openai'], when: 'call.path == "/a"' };
    const { chains } = createChains(
      [1, 2, 3].map((i) => createRule({ limit: `l${i}`, shape: SHAPE, match })),
    );
    for (const user of ['first', 'second']) {
      const { call, reads } = countingCall({ user });
      expect(chains.chainOf(call, 0).rules).toHaveLength(3);
      expect(reads()).toBe(1);
    }
    const elsewhere = countingCall({ upstream: 'other' });
    for (let i = 0; i < 3; i++) expect(chains.chainOf(elsewhere.call, 0).rules).toEqual([]);
    expect(elsewhere.reads()).toBe(0);
  });

  it('is matched independently of other limits, however many have expressions', () => {
    const rules = Array.from({ length: 70 }, (_, i) =>
      createRule({ limit: `l${i}`, shape: SHAPE, match: { when: `call.path == "/${i}"` } }),
    );
    const { chains } = createChains(rules);
    for (const i of [0, 29, 30, 31, 59, 60, 69, 0, 69]) {
      const call = createCall({ path: `/${i}` });
      expect(chains.chainOf(call, 0).rules.map(({ limit }) => limit)).toEqual([`l${i}`]);
    }
  });

  it('is discarded with its policy set', () => {
    const ruleOf = (when: string) => createRule({ shape: SHAPE, match: { when } });
    const { chains } = createChains([ruleOf('call.path == "/a"')]);
    const call = createCall({ path: '/a' });
    expect(chains.chainOf(call, 0).rules).toHaveLength(1);
    chains.apply({ revision: 2, rules: [ruleOf('call.path == "/b"')], tools: [] });
    expect(chains.chainOf(call, 0).rules).toHaveLength(0);
  });
});
