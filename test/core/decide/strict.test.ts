// Strict limits, from policy to decider: no sliding window is ever charged more than the limit.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LEARNED, STRICT } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { ruleOf, strictRule } from '../policy/planned-rules.ts';
import { amounts, costOf } from '../sample-rules.ts';
import { createDecider, tokenRequest, waitOf } from './obedient-callers.ts';

const WINDOW_MS = 1_000;

/** When a call was allowed, and its final cost. */
type AllowedEntry = { readonly atMs: number; used: number; readonly reservation: number };

/**
 * It is enough to check windows that start at a charge, because no window that starts since the previous charge is
 * fuller.
 */
function fullestWindow(calls: readonly AllowedEntry[]): number {
  let most = 0;
  for (const { atMs: fromMs } of calls) {
    const inside = calls.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + WINDOW_MS);
    most = Math.max(
      most,
      inside.reduce((sum, { used }) => sum + used, 0),
    );
  }
  return most;
}

/** The brute-force version, which checks the window starting at every millisecond. */
function fullestOfAllWindows(calls: readonly AllowedEntry[], endMs: number): number {
  const used = new Float64Array(endMs + WINDOW_MS + 1);
  for (const { atMs, used: each } of calls) used[atMs] = (used[atMs] ?? 0) + each;
  let sum = 0;
  let most = 0;
  for (let ms = 0; ms <= endMs; ms++) {
    sum += (used[ms] ?? 0) - (ms >= WINDOW_MS ? (used[ms - WINDOW_MS] ?? 0) : 0);
    most = Math.max(most, sum);
  }
  return most;
}

type Step =
  | { readonly kind: 'wait'; readonly elapsedMs: number }
  | { readonly kind: 'call'; readonly amount: number; readonly times: number }
  | { readonly kind: 'settle'; readonly which: number; readonly usedPercent: number | undefined };

const anySteps: fc.Arbitrary<Step[]> = fc.array(
  fc.oneof(
    {
      weight: 3,
      arbitrary: fc.record({
        kind: fc.constant('wait' as const),
        // Time steps that are aligned or unaligned with the window, or that reach its very end.
        elapsedMs: fc.oneof(
          fc.nat({ max: 40 }),
          fc.nat({ max: 1_100 }),
          fc.constantFrom(1, 999, 1_000, 1_001),
        ),
      }),
    },
    {
      weight: 4,
      arbitrary: fc.record({
        kind: fc.constant('call' as const),
        amount: fc.oneof(fc.integer({ min: 1, max: 30 }), fc.integer({ min: 1, max: 250 })),
        times: fc.integer({ min: 1, max: 8 }),
      }),
    },
    {
      weight: 3,
      arbitrary: fc.record({
        kind: fc.constant('settle' as const),
        which: fc.nat(),
        usedPercent: fc.option(fc.nat({ max: 100 }), { nil: undefined }),
      }),
    },
  ),
  { maxLength: 80 },
);

/** Calls that each cost one of the counted units; an unsent one costs nothing. */
function playCounts(rule: LimitRule, steps: readonly Step[]) {
  return play(rule, steps, {
    costOf: () => costOf({ Requests: 1, ToolCalls: 1 }),
    usedOf: (_, percent) => (percent !== undefined && percent < 50 ? 0 : 1),
  });
}

/**
 * Runs calls whose Learned token estimate is a tenth of their maximum cost, and whose usage is anywhere up to that
 * maximum.
 */
function playTokens(rule: LimitRule, steps: readonly Step[]) {
  return play(rule, steps, {
    costOf: (amount) => {
      // The exact cost is unknown, but a call that may be too large is denied anyway.
      const cost = Array.from(costOf({ Requests: 1 }));
      cost[LEARNED + UNIT_INDEX.TotalTokens] = Math.ceil(amount / 10);
      cost[STRICT + UNIT_INDEX.TotalTokens] = amount;
      return cost;
    },
    usedOf: (amount, percent) => (percent === undefined ? amount : Math.floor((amount * percent) / 100)),
  });
}

type Traffic = {
  costOf(amount: number): ArrayLike<number>;
  usedOf(amount: number, percent: number | undefined): number;
};

/** Random traffic on one rule, settled in any order. */
class World {
  readonly calls: AllowedEntry[] = [];
  readonly refused: Decision[] = [];
  nowMs = 0;
  readonly #decider: Decider;
  readonly #traffic: Traffic;
  readonly #open: { readonly call: AllowedEntry; readonly amount: number }[] = [];

  constructor(rule: LimitRule, traffic: Traffic) {
    this.#decider = createDecider([rule]);
    this.#traffic = traffic;
  }

  do(step: Step): void {
    if (step.kind === 'wait') this.nowMs += step.elapsedMs;
    if (step.kind === 'call') for (let i = 0; i < step.times; i++) this.#call(step.amount);
    if (step.kind === 'settle') this.#settle(step.which, step.usedPercent);
  }

  #call(amount: number): void {
    const decision = this.#decider.decide(
      { ...tokenRequest(0, 1), cost: this.#traffic.costOf(amount) },
      this.nowMs,
    );
    if (decision.kind !== 'allow') {
      this.refused.push(decision);
      return;
    }
    const used = this.#traffic.usedOf(amount, undefined);
    const call = { atMs: this.nowMs, used, reservation: decision.reservation };
    this.calls.push(call);
    this.#open.push({ call, amount });
  }

  #settle(which: number, usedPercent: number | undefined): void {
    const [one] = this.#open.splice(which % Math.max(1, this.#open.length), 1);
    if (one === undefined) return;
    const used = this.#traffic.usedOf(one.amount, usedPercent);
    one.call.used = used;
    const actual = amounts({ Requests: used, ToolCalls: used, TotalTokens: used });
    this.#decider.settle(one.call.reservation, usedPercent === undefined ? undefined : actual, this.nowMs);
  }
}

function play(rule: LimitRule, steps: readonly Step[], traffic: Traffic): World {
  const world = new World(rule, traffic);
  for (const step of steps) world.do(step);
  return world;
}

describe('a strict limit', () => {
  it.each(['Requests', 'ToolCalls'])('is enforced in every window for up to 100 %s', async (unit) => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 100 }), anySteps, (limit, steps) => {
        const { calls, nowMs } = playCounts(strictRule(unit, limit), steps);
        expect(fullestWindow(calls)).toBeLessThanOrEqual(limit);
        expect(fullestOfAllWindows(calls, nowMs)).toBe(fullestWindow(calls));
      }),
      { numRuns: 150 },
    );
  });

  it('is enforced in every window when it is too large to track requests individually', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 101, max: 130 }), anySteps, (limit, steps) => {
        const { calls, nowMs } = playCounts(strictRule('Requests', limit), steps);
        expect(fullestOfAllWindows(calls, nowMs)).toBeLessThanOrEqual(limit);
      }),
      { numRuns: 150 },
    );
  });

  it('is enforced in every window for tokens, however much of each reservation is used', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 2, max: 300 }),
        fc.option(fc.integer({ min: 20, max: 99 }), { nil: undefined }),
        anySteps,
        (limit, burstPercent, steps) => {
          const burst = Math.floor((limit * (burstPercent ?? 0)) / 100);
          const isWritten = burst >= Math.ceil(limit / 5);
          const rule = strictRule('TotalTokens', limit, isWritten ? { burst } : {});
          const { calls, nowMs } = playTokens(rule, steps);
          expect(fullestOfAllWindows(calls, nowMs)).toBeLessThanOrEqual(limit);
        },
      ),
      { numRuns: 300 },
    );
  });

  it('allows the full limit as a burst in each window when calls are tracked individually', () => {
    const wait = { kind: 'wait', elapsedMs: WINDOW_MS } as const;
    const burst = { kind: 'call', amount: 1, times: 50 } as const;
    const { calls } = playCounts(strictRule('Requests', 40), [burst, wait, burst, wait, burst]);
    expect(calls.length).toBe(3 * 40);
    const early = { kind: 'wait', elapsedMs: WINDOW_MS - 1 } as const;
    expect(playCounts(strictRule('Requests', 40), [burst, early, burst]).calls.length).toBe(40);
  });

  it('denies a call as too large if its maximum cost exceeds the bucket, even if its known cost fits', () => {
    const { calls, refused } = playTokens(strictRule('TotalTokens', 100), [
      { kind: 'call', amount: 21, times: 1 },
      { kind: 'call', amount: 20, times: 1 },
    ]);
    expect(refused).toMatchObject([{ kind: 'deny', denial: { class: 'TOO_LARGE' } }]);
    expect(calls.length).toBe(1);
  });

  it('reports the full limit as the quota and the bucket size as the per-call maximum', () => {
    const rule = strictRule('TotalTokens', 100, { burst: 40 });
    expect(rule).toMatchObject({ quota: 100, shape: { capacity: 40, limit: 60 }, reserve: 'Strict' });
    const { refused } = playTokens(rule, [{ kind: 'call', amount: 41, times: 1 }]);
    expect(refused).toMatchObject([{ denial: { violations: [{ quota: 100, maxPerCall: 40 }] } }]);
  });

  it('preserves usage when it becomes strict or grows too large to track calls individually', () => {
    const loose = ruleOf({ rates: [{ limit: 50, window: '1s' }] });
    const decider = createDecider([loose]);
    const request = tokenRequest(0, 1);
    for (let i = 0; i < 30; i++) decider.decide(request, 0);
    decider.apply({ revision: 2, rules: [strictRule('Requests', 50)], tools: [] }, 0);
    for (let i = 0; i < 20; i++) expect(decider.decide(request, 500).kind).toBe('allow');
    expect(decider.decide(request, 500).kind).toBe('deny');
    decider.apply({ revision: 3, rules: [strictRule('Requests', 200)], tools: [] }, 500);
    // A bucket of 40 with a deficit of 50 repays its debt of ten in 63 ms.
    expect(waitOf(decider.decide(request, 500))).toBe(Math.ceil((11 * 1_000) / 160));
  });
});
