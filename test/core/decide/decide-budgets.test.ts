import { beforeEach, describe, expect, it } from 'vitest';
import { BUDGET_WINDOW_MS, type BucketShape } from '../../../core/bucket/bucket-shape.ts';
import { TYPICAL } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import type { Calendar } from '../../../core/common/calendar.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';

const HOURLY: Calendar = { period: 'Hour', timeZone: 'UTC' };

function budgetOf(limit: number, given: Partial<LimitRule> = {}, calendar = HOURLY): LimitRule {
  const shape: BucketShape = { capacity: limit, limit, windowMs: BUDGET_WINDOW_MS, calendar };
  return createRule({ unit: 'TotalTokens', limit: 'budget', shape, ...given });
}

let decider: Decider;
let nowMs: number;

beforeEach(() => {
  decider = new Decider({ maxBuckets: 100, maxKeysPerAgent: 100, maxChains: 100 });
  nowMs = 0;
});

/** Advances time. The wall clock starts on the hour, so it equals the elapsed time. */
function pass(ms: number): void {
  nowMs += ms;
  decider.setWallClock(nowMs, nowMs);
}

function apply(...rules: LimitRule[]): void {
  decider.apply({ revision: 1, rules, tools: [] }, nowMs);
}

function call(tokens: number, given: Partial<DecideRequest> = {}): Decision {
  const request = {
    call: createCall(),
    cost: costOf({ TotalTokens: tokens }),
    metering: 'complete',
    hold: { maxHoldMs: 60_000 },
    callerHash: () => 0,
    ...given,
  } as const;
  return decider.decide(request, nowMs);
}

function denialOf(decision: Decision) {
  if (decision.kind !== 'deny') throw new Error(`the call was not refused: ${decision.kind}`);
  return decision.denial;
}

describe('a call over budget', () => {
  it('is allowed once the period ends', () => {
    apply(budgetOf(100));
    pass(HOUR_MS - 30_000);
    expect(call(100).kind).toBe('allow');
    const denial = denialOf(call(1));
    expect(denial).toMatchObject({ class: 'THROTTLED', reason: 'BUDGET_EXHAUSTED', waitMs: 30_000 });
    pass(denial.waitMs - 1);
    expect(call(1).kind).toBe('deny');
    pass(1);
    expect(call(1).kind).toBe('allow');
  });

  it('is DEFERRED if the wait is long', () => {
    apply(budgetOf(100));
    call(100);
    expect(denialOf(call(1))).toMatchObject({
      class: 'DEFERRED',
      reason: 'BUDGET_EXHAUSTED',
      waitMs: HOUR_MS,
    });
  });

  it('is EXHAUSTED if the budget never resets', () => {
    apply(budgetOf(100, {}, { period: 'Total', timeZone: 'UTC' }));
    call(100);
    expect(denialOf(call(1))).toMatchObject({ class: 'EXHAUSTED', reason: 'BUDGET_EXHAUSTED', waitMs: 0 });
    pass(1_000 * HOUR_MS);
    expect(denialOf(call(1)).class).toBe('EXHAUSTED');
  });

  it('is denied as too large if it cannot fit in any period, and as forbidden under a zero budget', () => {
    apply(budgetOf(100));
    expect(denialOf(call(101))).toMatchObject({ class: 'TOO_LARGE' });
    apply(budgetOf(0));
    expect(denialOf(call(1))).toMatchObject({ class: 'FORBIDDEN', reason: 'LIMIT_IS_ZERO' });
  });

  it('gets a deterministic retry jitter of up to five seconds', () => {
    apply(budgetOf(100));
    call(100);
    const waits = [0, 2 ** 30, 2 ** 31, 2 ** 32 - 1].map(
      (hash) => denialOf(call(1, { callerHash: () => hash })).waitMs,
    );
    expect(waits).toEqual([HOUR_MS, HOUR_MS + 1_250, HOUR_MS + 2_500, HOUR_MS + 4_999]);
    expect(denialOf(call(1, { callerHash: () => 2 ** 31 })).waitMs).toBe(HOUR_MS + 2_500);
  });

  it('is held in arrival order until the period ends if the limit allows such a long hold', () => {
    apply(budgetOf(100, { maxWaitMs: 2_000 }));
    pass(HOUR_MS - 1_500);
    call(100);
    expect(call(60).kind).toBe('hold');
    expect(call(60).kind).toBe('hold');
    expect(decider.nextWakeMs()).toBeLessThanOrEqual(HOUR_MS);
    pass(1_499);
    expect(decider.wake(nowMs)).toEqual([]);
    pass(1);
    // No refund can help the second call before the next period, so it stops waiting.
    expect(decider.wake(nowMs).map(({ decision }) => decision)).toMatchObject([
      { kind: 'allow' },
      { kind: 'deny', denial: { reason: 'BUDGET_EXHAUSTED' } },
    ]);
  });

  it("cites the budget if the budget's wait is longer than the rate's, and cites only the rate while budget remains", () => {
    const rate = createRule({
      unit: 'TotalTokens',
      limit: 'rate',
      shape: { capacity: 10, limit: 10, windowMs: 1_000 },
    });
    apply(budgetOf(15), rate);
    call(10);
    expect(denialOf(call(5))).toMatchObject({ reason: 'TOKEN_RATE_EXCEEDED' });
    pass(1_000);
    call(5);
    expect(denialOf(call(10)).violations.map(({ limit, period }) => [limit, period])).toEqual([
      ['budget', 'Hour'],
      ['rate', undefined],
    ]);
  });

  it('is allowed uncharged in Shadow mode and recorded as a would-be denial', () => {
    apply(budgetOf(100, { shadow: true }));
    call(100);
    const decision = call(1);
    expect(decision).toMatchObject({
      kind: 'allow',
      shadow: { class: 'DEFERRED', reason: 'BUDGET_EXHAUSTED' },
    });
  });
});

describe('a call blocked by open reservations on a budget with reserve: Learned', () => {
  /** A call that reserves 60 tokens, of which 10 are certain, and typically uses 20. */
  const learned = (given: Partial<DecideRequest> = {}): Decision => {
    const cost = Array.from(costOf({ TotalTokens: 60 }, { TotalTokens: 10 }));
    cost[TYPICAL + UNIT_INDEX.TotalTokens] = 20;
    return call(0, { cost, hold: { maxHoldMs: 60_000, hasKnownTimeout: true }, ...given });
  };
  const settle = (decision: Decision, tokens: number): void => {
    if (decision.kind !== 'allow') throw new Error('it was not admitted');
    decider.settle(decision.reservation, amounts({ TotalTokens: tokens }), nowMs);
  };
  const woken = (): readonly string[] => decider.wake(nowMs).map(({ decision }) => decision.kind);

  it("waits up to its client's timeout and is allowed when the reservations settle", () => {
    apply(budgetOf(100, { maxWaitMs: 2_000, maxEndWaitMs: 60_000 }));
    const first = learned();
    expect(learned().kind).toBe('hold');
    pass(59_999);
    expect(woken()).toEqual([]);
    settle(first, 20);
    expect(woken()).toEqual(['allow']);
  });

  it("waits up to the limit's maximum wait if its client specifies no timeout", () => {
    apply(budgetOf(100, { maxWaitMs: 2_000, maxEndWaitMs: 60_000 }));
    learned();
    expect(learned({ hold: { maxHoldMs: 60_000, hasKnownTimeout: false } }).kind).toBe('hold');
    pass(2_000);
    expect(woken()).toEqual(['deny']);
  });

  it('is told to retry once a reservation may have settled, and is never denied as exhausted', () => {
    apply(budgetOf(100, { maxWaitMs: 0 }));
    learned();
    const denial = denialOf(learned());
    expect(denial).toMatchObject({ class: 'THROTTLED', reason: 'TOKEN_RATE_EXCEEDED' });
    expect(denial.waitMs).toBeLessThanOrEqual(30_000);
  });

  it('gets a wait in whole milliseconds, as the owner protocol requires', () => {
    apply(budgetOf(100, { maxWaitMs: 0 }));
    for (const tookMs of [700, 1_001]) {
      const ended = learned();
      pass(tookMs);
      settle(ended, 1);
    }
    learned();
    expect(denialOf(learned()).waitMs).toBe(761);
  });

  it('is denied until the next period once too little remains for a typical call', () => {
    apply(budgetOf(100, { maxWaitMs: 2_000 }));
    const first = learned();
    if (first.kind !== 'allow') throw new Error('it fits');
    decider.reportProgress(
      first.reservation,
      amounts({ TotalTokens: 81 }),
      nowMs,
      amounts({ TotalTokens: 95 }),
    );
    expect(denialOf(learned())).toMatchObject({ reason: 'BUDGET_EXHAUSTED', waitMs: HOUR_MS });
  });

  it('is allowed once no other call is open and a typical call fits', () => {
    apply(budgetOf(100, { maxWaitMs: 2_000 }));
    settle(learned(), 60);
    const last = learned();
    expect(last.kind).toBe('allow');
    expect(learned().kind).toBe('hold');
    settle(last, 15);
    // Its 60-token reservation does not fit in 25, but a typical call does.
    expect(woken()).toEqual(['allow']);
  });

  it('is denied as exhausted if the budget uses reserve: Strict instead', () => {
    apply(budgetOf(100, { reserve: 'Strict' }));
    settle(learned(), 75);
    expect(denialOf(learned())).toMatchObject({ reason: 'BUDGET_EXHAUSTED' });
  });

  it('ignores reservations from the previous period', () => {
    apply(budgetOf(100, { maxWaitMs: 2_000 }));
    const old = learned();
    pass(HOUR_MS);
    settle(learned(), 60);
    expect(learned().kind).toBe('allow');
    settle(old, 20);
    expect(learned().kind).toBe('hold');
  });
});

describe('a stream that spans the end of a period', () => {
  it('is charged to the period in which it began, with any excess charged to the next period', () => {
    const rule = budgetOf(100);
    apply(rule);
    const decision = call(40);
    if (decision.kind !== 'allow') throw new Error('it fits');
    pass(HOUR_MS);
    decider.reportProgress(decision.reservation, amounts({ TotalTokens: 90 }), nowMs);
    expect(remaining(rule)).toBe(100);
    decider.reportProgress(decision.reservation, amounts({ TotalTokens: 130 }), nowMs);
    expect(remaining(rule)).toBe(70);
    decider.settle(decision.reservation, amounts({ TotalTokens: 110 }), nowMs);
    expect(remaining(rule)).toBe(90);
  });
});

function remaining(rule: LimitRule): number | undefined {
  const [entry] = decider.statusesByKey(rule, nowMs);
  return entry?.status.remaining;
}
