// Checking a request predicts the decision and has no side effects.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { RESERVATION_DEADLINE_MS } from '../../../core/chain/engine.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { LimitRule, ToolRule } from '../../../core/policy/plan.ts';
import type { HeldCall } from '../../../core/queue/hold-queue.ts';
import { costOf, createCall, createRule, createToolRule } from '../sample-rules.ts';
import { allowedOf, createDecider, tokenRequest } from './obedient-callers.ts';

const RULES: readonly LimitRule[] = [
  createRule({
    limit: 'tokens',
    unit: 'TotalTokens',
    shape: { capacity: 20, limit: 20, windowMs: 10_000 },
    maxWaitMs: 2_000,
  }),
  createRule({ limit: 'calls', per: ['user'], shape: { capacity: 4, limit: 4, windowMs: 8_000 } }),
  createRule({
    limit: 'slots',
    unit: 'Concurrency',
    shape: { capacity: 3, limit: 0, windowMs: 0 },
    maxWaitMs: 3_000,
  }),
  createRule({
    limit: 'shadow',
    unit: 'TotalTokens',
    shape: { capacity: 5, limit: 5, windowMs: 60_000 },
    shadow: true,
  }),
];
const TOOLS: readonly ToolRule[] = [createToolRule({ restricted: ['delete'] })];

type Step =
  | {
      readonly kind: 'call';
      readonly user: string;
      readonly amount: number;
      readonly hash: number;
      readonly maxHoldMs: number;
      readonly tool: string;
    }
  | { readonly kind: 'settle'; readonly which: number }
  | { readonly kind: 'give up'; readonly which: number }
  | { readonly kind: 'advance'; readonly ms: number };

const call = fc.record({
  kind: fc.constant('call' as const),
  user: fc.constantFrom('a', 'b'),
  amount: fc.constantFrom(0, 1, 3, 7, 21),
  hash: fc.integer({ min: 1, max: 6 }),
  maxHoldMs: fc.constantFrom(0, 1_000, 60_000),
  tool: fc.constantFrom('send', 'send', 'send', 'delete'),
});
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 4, arbitrary: call },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('settle' as const), which: fc.nat(20) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('give up' as const), which: fc.nat(20) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('advance' as const), ms: fc.nat(3_000) }) },
);

function requestOf({ user, amount, hash, maxHoldMs, tool }: Extract<Step, { kind: 'call' }>) {
  const call = createCall({ kind: 'Tool', user, tool, toolNames: [tool] });
  return tokenRequest(amount, hash, { call, hold: { maxHoldMs } });
}

/** Drives a decider step by step and reports its decisions. */
class Conversation {
  readonly decider = createDecider(RULES, TOOLS);
  nowMs = 0;
  readonly #open: number[] = [];
  readonly #held: HeldCall[] = [];

  /** Predicts the decision without making it. */
  look(next: Extract<Step, { kind: 'call' }>): unknown {
    const { held } = this.decider.counts;
    const seen = this.decider.check(requestOf(next), this.nowMs);
    expect(this.decider.counts.held).toBe(held);
    return seen.kind === 'deny' ? seen.denial : seen.kind;
  }

  levels(rule: LimitRule): unknown[] {
    return [...this.decider.statusesByKey(rule, this.nowMs)];
  }

  take(next: Step): unknown {
    switch (next.kind) {
      case 'call':
        return this.#keep(this.decider.decide(requestOf(next), this.nowMs));
      case 'settle': {
        const [one] = this.#open.splice(next.which % Math.max(1, this.#open.length), 1);
        if (one !== undefined) this.decider.settle(one, undefined, this.nowMs);
        return this.#wake();
      }
      case 'give up': {
        const [one] = this.#held.splice(next.which % Math.max(1, this.#held.length), 1);
        if (one !== undefined) this.decider.cancelHeld(one);
        return this.#wake();
      }
      case 'advance':
        this.nowMs += next.ms;
        return this.#wake();
    }
  }

  #wake(): unknown[] {
    return this.decider.wake(this.nowMs).map(({ held, decision }) => {
      this.#held.splice(this.#held.indexOf(held), 1);
      return this.#keep(decision);
    });
  }

  #keep(decision: Decision): unknown {
    if (decision.kind === 'allow') this.#open.push(decision.reservation);
    if (decision.kind === 'hold') this.#held.push(decision.held);
    return decision.kind === 'deny' ? decision.denial : decision.kind;
  }
}

/** The decider that checks first must decide as its check predicted, and as the other decider does. */
function takeBoth(
  looking: Conversation,
  reference: Conversation,
  { next, looks }: { readonly next: Step; readonly looks: readonly Extract<Step, { kind: 'call' }>[] },
): void {
  for (const look of looks) looking.look(look);
  const seen = next.kind === 'call' ? looking.look(next) : undefined;
  const said = looking.take(next);
  expect(said).toEqual(reference.take(next));
  expect(seen ?? said).toEqual(said);
}

describe('a dry-run check', () => {
  it('matches the real decision and has no side effects', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), fc.array(call, { maxLength: 5 }), (steps, looks) => {
        const [looking, reference] = [new Conversation(), new Conversation()];
        for (const next of steps) takeBoth(looking, reference, { next, looks });
        for (const rule of RULES)
          expect(looking.levels(rule)).toEqual(expect.arrayContaining(reference.levels(rule)));
      }),
      { numRuns: 300 },
    );
  });

  it('reports how long a call would be held', () => {
    const decider = createDecider(RULES);
    allowedOf(decider.decide(tokenRequest(20, 1), 0));
    expect(decider.check(tokenRequest(2, 2, { hold: { maxHoldMs: 60_000 } }), 0)).toMatchObject({
      kind: 'hold',
      waitMs: 1_000,
    });
    expect(decider.check(tokenRequest(5, 2, { hold: { maxHoldMs: 60_000 } }), 0)).toMatchObject({
      kind: 'deny',
    });
    expect(decider.counts.held).toBe(0);
  });

  it('accounts for held calls ahead of a call that would fit', () => {
    const decider = createDecider(RULES.slice(0, 1));
    allowedOf(decider.decide(tokenRequest(19, 1), 0));
    expect(decider.decide(tokenRequest(3, 2, { hold: { maxHoldMs: 60_000 } }), 0).kind).toBe('hold');
    const seen = [60_000, 0].map(
      (maxHoldMs) => decider.check(tokenRequest(1, 3, { hold: { maxHoldMs } }), 0).kind,
    );
    expect(seen).toEqual(['hold', 'deny']);
  });

  it('returns a denial that lists no limits when policies have not loaded yet', () => {
    const decider = new Decider({ maxBuckets: 10, maxKeysPerAgent: 10, maxChains: 10 });
    expect(decider.check(tokenRequest(1, 0), 0)).toMatchObject({
      kind: 'deny',
      chain: undefined,
      denial: { reason: 'POLICIES_MISSING', waitMs: 1_000 },
    });
  });
});

describe('a reservation', () => {
  it('expires at its renewed deadline, independently of other reservations, and is charged as reserved', () => {
    const decider = createDecider(RULES);
    const slot = { cost: costOf({ Concurrency: 1 }) };
    const [short, long, plain] = [1, 2, 3].map(
      (hash) => allowedOf(decider.decide(tokenRequest(0, hash, slot), 0)).reservation,
    );
    expect(decider.reservations.renew(short ?? -1, 2_000, 0)).toBe(true);
    expect(decider.reservations.renew(long ?? -1, 2 * RESERVATION_DEADLINE_MS, 0)).toBe(true);
    const openAt = (nowMs: number): number => {
      decider.sweep(nowMs);
      return decider.counts.reservations;
    };
    expect([1_999, 2_000, RESERVATION_DEADLINE_MS, 2 * RESERVATION_DEADLINE_MS].map(openAt)).toEqual([
      3, 2, 1, 0,
    ]);
    expect([short, long, plain].map((one) => decider.reservations.renew(one ?? -1, 1_000, 0))).toEqual([
      false,
      false,
      false,
    ]);
  });
});
