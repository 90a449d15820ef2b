import { describe, expect, it } from 'vitest';
import type { SharedTerms } from '../../../core/chain/decide-request.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { amounts, createCall, createRule, createToolRule } from '../sample-rules.ts';
import { allowedOf, createDecider, tokenRequest, waitOf } from './obedient-callers.ts';

const shape = { capacity: 100, limit: 100, windowMs: 1_000 };
const own = createRule({ limit: 'own', shape, unit: 'TotalTokens' });
const shared = createRule({ limit: 'shared', shape, unit: 'TotalTokens', shared: true });
const granted: SharedTerms = { kind: 'granted', rules: new Set([shared.id]) };

describe('a call under a shared limit', () => {
  it("must first be reserved at the limit's owner, and is charged nothing meanwhile", () => {
    const decider = createDecider([own, shared]);
    expect(decider.decide(tokenRequest(60, 1), 0)).toEqual({ kind: 'needs-owner', rules: [shared] });
    expect(decider.decide(tokenRequest(60, 1, { terms: granted }), 0).kind).toBe('allow');
  });

  it('is charged and settled only against local limits once granted', () => {
    const decider = createDecider([own, shared]);
    const { reservation, chain } = allowedOf(decider.decide(tokenRequest(60, 1, { terms: granted }), 0));
    const remaining = () => decider.statuses.ofChain(chain, 0).map((status) => status.remaining);
    expect(remaining()).toEqual([40, 100]);
    decider.settle(reservation, amounts({ TotalTokens: 10 }), 0);
    expect(remaining()).toEqual([90, 100]);
  });

  it.each([
    ['has too little capacity', [createRule({ ...own, shape: { ...shape, capacity: 50 } })], []],
    ['forbids the tool', [own], [createToolRule({ restricted: ['delete'] })]],
    ['is zero', [createRule({ ...own, shape: { ...shape, capacity: 0 } })], []],
  ])('is denied without a reserve request if a local limit %s', (_why, rules, tools) => {
    const decider = createDecider([...rules, shared], tools);
    const call = createCall({ toolNames: ['delete'], tool: 'delete' });
    expect(decider.decide(tokenRequest(60, 1, { call }), 0).kind).toBe('deny');
  });

  it('is denied without a reserve request if the shared limit is zero', () => {
    const decider = createDecider([createRule({ ...shared, shape: { ...shape, capacity: 0 } })]);
    expect(decider.decide(tokenRequest(60, 1), 0)).toMatchObject({ denial: { reason: 'LIMIT_IS_ZERO' } });
  });

  it('keeps its grant while held, and must also reserve under a limit that was added in the meantime', () => {
    const holding = createRule({ ...own, maxWaitMs: 2_000 });
    const decider = createDecider([holding, shared]);
    decider.decide(tokenRequest(100, 1, { terms: granted }), 0);
    const request = tokenRequest(50, 2, { terms: granted, hold: { maxHoldMs: 2_000 } });
    expect(decider.decide(request, 0).kind).toBe('hold');
    const newer = createRule({ ...shared, limit: 'newer', id: 'newer' });
    decider.apply({ revision: 2, rules: [holding, shared, newer], tools: [] }, 10);
    expect(decider.wake(10)).toMatchObject([{ decision: { kind: 'needs-owner', rules: [newer] } }]);
  });

  it('shows the bucket level that the owner last reported, plus the refill since then', () => {
    const decider = createDecider([shared]);
    const { chain } = allowedOf(decider.decide(tokenRequest(1, 1, { terms: granted }), 0));
    decider.noteShared(createCall(), new Map([[shared.id, 20]]), 0);
    expect(decider.statuses.ofChain(chain, 0)).toMatchObject([{ remaining: 20, usedPercent: 80 }]);
    expect(decider.statuses.ofChain(chain, 100)).toMatchObject([{ remaining: 30 }]);
    expect(decider.check(tokenRequest(50, 1), 100)).toMatchObject({
      kind: 'deny',
      denial: { waitMs: 200 },
    });
  });

  it('keeps its bucket from being evicted and reused until the last such call ends', () => {
    const perAgent = createRule({ ...shared, per: ['agent'] });
    const decider = createDecider([perAgent]);
    const terms: SharedTerms = { kind: 'granted', rules: new Set([perAgent.id]) };
    const allow = () => allowedOf(decider.decide(tokenRequest(1, 1, { terms }), 0));
    const [first, second] = [allow(), allow()];
    decider.settle(first.reservation, undefined, 0);
    decider.sweep(5_000);
    decider.noteShared(createCall({ agent: 'other' }), new Map([[perAgent.id, 20]]), 5_000);
    expect(decider.statuses.ofChain(second.chain, 5_000)).toMatchObject([{ remaining: 100 }]);
    decider.settle(second.reservation, undefined, 5_000);
    decider.sweep(10_000);
    expect(decider.counts.keys).toEqual({ trusted: 0, claimed: 0 });
  });
});

describe('a shared limit enforced locally while its owner is unavailable', () => {
  const alone = (...rules: LimitRule[]): Extract<SharedTerms, { kind: 'granted' }> => ({
    kind: 'granted',
    rules: new Set(),
    alone: new Set(rules.map(({ id }) => id)),
  });

  it('is charged against its local fallback amounts, while other limits are still granted by their owners', () => {
    const other = createRule({ ...shared, limit: 'other', id: 'other' });
    const decider = createDecider([shared, other]);
    const terms = { ...alone(shared), rules: new Set([other.id]) } as const;
    const { chain } = allowedOf(decider.decide(tokenRequest(60, 1, { terms }), 0));
    expect(decider.statuses.ofChain(chain, 0).map(({ remaining }) => remaining)).toEqual([40, 100]);
    expect(decider.decide(tokenRequest(60, 2, { terms }), 0)).toMatchObject({
      denial: { class: 'THROTTLED', waitMs: 200, violations: [{ limit: 'shared' }] },
    });
  });

  it('still lets a call reserve from the owners of other limits', () => {
    const other = createRule({ ...shared, limit: 'other', id: 'other' });
    const decider = createDecider([shared, other]);
    const decision = decider.decide(tokenRequest(60, 1, { terms: alone(shared) }), 0);
    expect(decision).toEqual({ kind: 'needs-owner', rules: [other] });
  });

  it('continues from the level that its owner last reported', () => {
    const decider = createDecider([shared]);
    decider.noteShared(createCall(), new Map([[shared.id, 20]]), 0);
    const request = tokenRequest(50, 1, { terms: alone(shared) });
    expect(waitOf(decider.decide(request, 0))).toBe(300);
    expect(decider.decide(request, 300).kind).toBe('allow');
  });

  it.each([
    ['concurrency', { capacity: 2, limit: 0, windowMs: 0 }, 'Concurrency', [0]],
    ['a strict window', { capacity: 2, limit: 2, windowMs: 1_000, side: 'Log' }, 'Requests', [0, 2]],
  ] as const)('allows its full amount when it counts %s, regardless of other sidecars', (...given) => {
    const [, limits, unit, saidLeft] = given;
    const rule = createRule({ shape: limits, unit, shared: true });
    const decider = createDecider([rule]);
    saidLeft.forEach((left, atMs) => {
      decider.noteShared(createCall(), new Map([[rule.id, left]]), atMs);
    });
    const kinds = [1, 2, 3].map(
      (hash) => decider.decide(tokenRequest(1, hash, { terms: alone(rule) }), 1_000).kind,
    );
    expect(kinds).toEqual(['allow', 'allow', 'deny']);
  });

  it('keeps counting its open calls when the owner returns', () => {
    const gauge = createRule({
      shape: { capacity: 2, limit: 0, windowMs: 0 },
      unit: 'Concurrency',
      shared: true,
    });
    const decider = createDecider([gauge]);
    const request = tokenRequest(1, 1, { terms: alone(gauge) });
    const { reservation, chain } = allowedOf(decider.decide(request, 0));
    decider.noteShared(createCall(), new Map([[gauge.id, 2]]), 0);
    expect(decider.statuses.ofChain(chain, 0)).toMatchObject([{ remaining: 1 }]);
    decider.settle(reservation, undefined, 0);
    expect(decider.statuses.ofChain(chain, 0)).toMatchObject([{ remaining: 2 }]);
  });
});

describe('an owner', () => {
  it('evaluates the rules named in a reserve request without checking their match conditions', () => {
    const others = createRule({ limit: 'others', shape, match: { models: ['gpt-*'] } });
    const decider = createDecider([own, others]);
    const request = tokenRequest(60, 1, { terms: { kind: 'requested', rules: [others.id, 'unknown'] } });
    expect(allowedOf(decider.decide(request, 0)).chain.rules).toEqual([others]);
  });
});
