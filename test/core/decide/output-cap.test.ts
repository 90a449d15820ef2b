// How strict limits handle an output cap that does not fit, tested through the decider.

import { describe, expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { type CallCost, KNOWN_LEARNED } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';
import { allowedOf, createDecider } from './obedient-callers.ts';

const INPUT = 10;

function budgetOf(limit: number, given: Partial<LimitRule> = {}): LimitRule {
  const calendar = { period: 'Total', timeZone: 'UTC' } as const;
  const shape = { capacity: limit, limit, windowMs: BUDGET_WINDOW_MS, calendar };
  return createRule({ unit: 'TotalTokens', reserve: 'Strict', shape, maxWaitMs: 2_000, ...given });
}

function costAt(cap: number): CallCost {
  const tokens = { InputTokens: INPUT, OutputTokens: cap, TotalTokens: INPUT + cap };
  const cost = Array.from(costOf({ Requests: 1, ...tokens }));
  // For in-flight calls, only the input usage is certain.
  cost[KNOWN_LEARNED + UNIT_INDEX.TotalTokens] = INPUT;
  return cost;
}

/** A call with 10 input tokens and a cap of 1,000. Its output is 50 tokens at p90 and 200 at p99. */
function requestOf(given: Partial<DecideRequest> = {}): DecideRequest {
  return {
    call: createCall(),
    cost: costAt(1_000),
    output: {
      tokens: 1_000,
      least: 50,
      leastBeside: 200,
      isKept: true,
      price: { inputMicros: 0, outputMicrosPerMTok: 0 },
    },
    metering: 'complete',
    hold: { maxHoldMs: 60_000 },
    callerHash: () => 0,
    ...given,
  };
}

function capOf(decision: Decision): number | undefined {
  return allowedOf(decision).cap?.tokens;
}

describe('the output cap under a strict budget', () => {
  it('is unchanged while it fits the budget, and otherwise lowered to the unreserved remainder', () => {
    const decider = createDecider([budgetOf(1_510)]);
    expect(capOf(decider.decide(requestOf(), 0))).toBeUndefined();
    expect(capOf(decider.decide(requestOf(), 0))).toBe(490);
    expect(decider.decide(requestOf(), 0).kind).toBe('hold');
  });

  it('is not lowered below the p99 response length while an open call may refund enough', () => {
    const decider = createDecider([budgetOf(1_110)]);
    const first = allowedOf(decider.decide(requestOf(), 0));
    // 100 tokens are free, which leaves 90 for output after the input.
    expect(decider.decide(requestOf(), 0).kind).toBe('hold');
    decider.settle(first.reservation, amounts({ TotalTokens: 500 }), 1);
    expect(decider.wake(1).map(({ decision }) => capOf(decision))).toEqual([600]);
  });

  it('may fall to the p90 response length when no refunds are pending, after which the budget is exhausted', () => {
    const decider = createDecider([budgetOf(1_010)]);
    const use = (tokens: number): void => {
      const { reservation } = allowedOf(
        decider.decide(requestOf({ output: undefined, cost: costAt(10) }), 0),
      );
      decider.settle(reservation, amounts({ TotalTokens: tokens }), 0);
    };
    use(950);
    const last = allowedOf(decider.decide(requestOf(), 0));
    expect(last.cap?.tokens).toBe(50);
    decider.settle(last.reservation, amounts({ TotalTokens: 1 }), 0);
    expect(decider.decide(requestOf(), 0)).toMatchObject({ denial: { reason: 'BUDGET_EXHAUSTED' } });
  });

  it('is set by the tightest strict limit', () => {
    const output = budgetOf(300, { unit: 'OutputTokens', limit: 'output' });
    const decider = createDecider([
      budgetOf(500),
      output,
      budgetOf(20, { reserve: 'Learned', unit: 'Requests' }),
    ]);
    expect(capOf(decider.decide(requestOf(), 0))).toBe(300);
  });

  it('is added to a call that has none, even if the call fits', () => {
    const decider = createDecider([budgetOf(5_000)]);
    const request = requestOf();
    const output = request.output && { ...request.output, isKept: false };
    expect(capOf(decider.decide({ ...request, output }, 0))).toBe(1_000);
  });

  it('causes a denial as too large only if the minimum useful cap can never fit', () => {
    expect(createDecider([budgetOf(59)]).decide(requestOf(), 0)).toMatchObject({
      denial: { class: 'TOO_LARGE', violations: [{ requested: 60 }] },
    });
    expect(capOf(createDecider([budgetOf(60)]).decide(requestOf(), 0))).toBe(50);
  });
});

describe('the output cap', () => {
  it.each([
    ['a learned budget', { reserve: 'Learned' }],
    ['a budget in Shadow mode', { shadow: true }],
    ['a strict input token budget', { unit: 'InputTokens' }],
  ] as const)('is unaffected by %s', (_, given) => {
    const decider = createDecider([budgetOf(500, given)]);
    const request = requestOf({ cost: costOf({ TotalTokens: 1_010 }, { TotalTokens: 10 }) });
    expect(decider.decide(request, 0)).toMatchObject({ kind: 'allow', cap: undefined, shadow: undefined });
  });
});

describe('a call whose output cannot be capped', () => {
  it('is forbidden only by strict token and dollar limits', () => {
    const decide = (given: Partial<LimitRule>): Decision =>
      createDecider([budgetOf(5_000, given)]).decide(requestOf({ isUnbounded: true }), 0);
    expect(decide({})).toMatchObject({ denial: { class: 'FORBIDDEN', reason: 'COST_NOT_BOUNDED' } });
    expect(decide({ unit: 'Requests' }).kind).toBe('allow');
    expect(decide({ reserve: 'Learned' }).kind).toBe('allow');
    expect(decide({ shadow: true })).toMatchObject({ kind: 'allow', shadow: { reason: 'COST_NOT_BOUNDED' } });
  });
});
