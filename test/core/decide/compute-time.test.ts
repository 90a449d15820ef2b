import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createRequestCost, createToolCost } from '../../../core/call/cost.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import { RESERVATION_DEADLINE_MS } from '../../../core/chain/engine.ts';
import type { Decider } from '../../../core/decide/decider.ts';
import { actualOf } from '../../../core/decide/settlement.ts';
import { COLD_TOOL_TIME } from '../../../core/estimate/tool-times.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { ruleOf } from '../policy/planned-rules.ts';
import { createCall } from '../sample-rules.ts';
import { allowedOf, createDecider, tokenRequest } from './obedient-callers.ts';

const COLD = createToolCost(COLD_TOOL_TIME);

/** A rate limit on compute seconds. */
function timeRule(rate: Readonly<Record<string, unknown>>): LimitRule {
  return ruleOf({ unit: 'ComputeSeconds', rates: [rate], onLimit: { action: 'Deny' } });
}

/** A total of compute seconds that never refills. */
function totalRule(seconds: number): LimitRule {
  const budget = { limit: seconds, period: 'Total' };
  return ruleOf({ unit: 'ComputeSeconds', rates: undefined, budget, reserve: 'Learned' });
}

function toolRequest(given: Partial<DecideRequest> = {}): DecideRequest {
  const call = createCall({ kind: 'HTTP', tool: 'render', toolNames: ['render'] });
  return { ...tokenRequest(0, 1), cost: COLD, call, ...given };
}

/** Returns the remaining compute time in milliseconds. */
function leftOf(decider: Decider, rule: LimitRule, nowMs: number): number {
  const [first] = [...decider.statusesByKey(rule, nowMs)];
  return first?.status.remaining ?? rule.shape.capacity;
}

/** The call ran from `startMs` to `nowMs`. */
const ran = (startMs: number, nowMs: number) => actualOf({ kind: 'ran', ranMs: nowMs - startMs });

type Step = {
  readonly elapsedMs: number;
  readonly does: 'begin' | 'tick' | 'end' | 'abandon';
  readonly which: number;
  readonly learnedMs: number;
};

const anyStep: fc.Arbitrary<Step> = fc.record({
  elapsedMs: fc.nat({ max: 2_500 }),
  does: fc.constantFrom('begin', 'begin', 'tick', 'tick', 'end', 'abandon'),
  which: fc.nat(),
  learnedMs: fc.integer({ min: 1, max: 5_000 }),
});

/** Tools that run concurrently. */
class World {
  ranMs = 0;
  readonly #rule = totalRule(1_000_000);
  readonly #decider = createDecider([this.#rule]);
  readonly #open: { readonly startMs: number; readonly reservation: number }[] = [];
  #nowMs = 0;

  get leftMs(): number {
    return leftOf(this.#decider, this.#rule, this.#nowMs);
  }

  do({ elapsedMs, does, which, learnedMs }: Step): void {
    this.#nowMs += elapsedMs;
    if (does === 'begin') this.#begin(learnedMs);
    else if (does === 'tick') this.#decider.chargeRunning(this.#nowMs);
    else this.#end(which, does === 'end');
  }

  endAll(): void {
    while (this.#open.length > 0) this.#end(0, true);
  }

  #begin(learnedMs: number): void {
    const cost = createToolCost({ learnedMs, strictMs: learnedMs });
    const { reservation } = allowedOf(this.#decider.decide(toolRequest({ cost }), this.#nowMs));
    this.#open.push({ startMs: this.#nowMs, reservation });
  }

  #end(which: number, wasSent: boolean): void {
    const [one] = this.#open.splice(which % Math.max(1, this.#open.length), 1);
    if (one === undefined) return;
    if (wasSent) this.ranMs += this.#nowMs - one.startMs;
    const actual = wasSent ? ran(one.startMs, this.#nowMs) : actualOf({ kind: 'unsent' });
    this.#decider.settle(one.reservation, actual, this.#nowMs);
  }
}

describe('a limit on compute time', () => {
  it('reserves one second, charges each additional second, and settles with the actual run time', () => {
    const rule = totalRule(60);
    const decider = createDecider([rule]);
    const { reservation } = allowedOf(decider.decide(toolRequest(), 0));
    expect(leftOf(decider, rule, 0)).toBe(59_000);
    decider.chargeRunning(900);
    expect(leftOf(decider, rule, 900)).toBe(59_000);
    decider.chargeRunning(1_900);
    expect(leftOf(decider, rule, 1_900)).toBe(58_100);
    decider.chargeRunning(2_900);
    expect(leftOf(decider, rule, 2_900)).toBe(57_100);
    decider.settle(reservation, ran(0, 3_100), 3_100);
    expect(leftOf(decider, rule, 3_100)).toBe(56_900);
    decider.chargeRunning(9_000);
    expect(leftOf(decider, rule, 9_000)).toBe(56_900);
  });

  it('refunds the unused time of a short call, and everything for an unsent call', () => {
    const rule = totalRule(60);
    const decider = createDecider([rule]);
    const short = allowedOf(decider.decide(toolRequest(), 0));
    const unsent = allowedOf(decider.decide(toolRequest(), 0));
    decider.settle(short.reservation, ran(0, 40), 40);
    decider.settle(unsent.reservation, actualOf({ kind: 'unsent' }), 40);
    expect(leftOf(decider, rule, 40)).toBe(59_960);
  });

  it('does not charge non-tool calls, however long they run', () => {
    const rule = totalRule(2);
    const decider = createDecider([rule]);
    const request = { ...tokenRequest(0, 1), cost: createRequestCost(), call: createCall() };
    for (let i = 0; i < 5; i++) allowedOf(decider.decide(request, 0));
    decider.chargeRunning(60_000);
    expect(leftOf(decider, rule, 60_000)).toBe(2_000);
  });

  it('lets a running tool exceed the limit, and requires the debt to be repaid before the next call', () => {
    const rule = timeRule({ limit: 2, window: '2s' });
    const decider = createDecider([rule]);
    const { reservation } = allowedOf(decider.decide(toolRequest(), 0));
    for (let ms = 1_000; ms <= 7_000; ms += 1_000) decider.chargeRunning(ms);
    // Two tools at a rate of one: the second is allowed once, and then the bucket must refill for both.
    decider.settle(reservation, ran(0, 7_500), 7_500);
    const second = allowedOf(decider.decide(toolRequest(), 9_000));
    decider.settle(second.reservation, ran(9_000, 19_000), 9_001);
    const refused = decider.decide(toolRequest(), 9_001);
    expect(refused).toMatchObject({
      denial: { reason: 'COMPUTE_RATE_EXCEEDED', violations: [{ unit: 'ComputeSeconds', quota: 2_000 }] },
    });
  });

  it('charges a call that never settles only until its deadline', () => {
    const rule = totalRule(3_600);
    const decider = createDecider([rule]);
    allowedOf(decider.decide(toolRequest(), 0));
    for (let ms = 1_000; ms <= RESERVATION_DEADLINE_MS; ms += 1_000) decider.chargeRunning(ms);
    decider.sweep(RESERVATION_DEADLINE_MS);
    decider.chargeRunning(2 * RESERVATION_DEADLINE_MS);
    expect(leftOf(decider, rule, 2 * RESERVATION_DEADLINE_MS)).toBe(3_600_000 - RESERVATION_DEADLINE_MS);
    expect(decider.counts.reservations).toBe(0);
  });

  it('reserves at most its burst, so that a tool call is never denied as too large', () => {
    const rule = timeRule({ limit: 60, window: '1m', burst: 5 });
    const slow = createToolCost({ learnedMs: 30_000, strictMs: 40_000 });
    const decider = createDecider([rule]);
    allowedOf(decider.decide(toolRequest({ cost: slow }), 0));
    expect(leftOf(decider, rule, 0)).toBe(0);
    const strict = timeRule({ limit: 60, window: '1m', burst: 20, strict: true });
    expect(createDecider([strict]).decide(toolRequest({ cost: slow }), 0).kind).toBe('allow');
  });

  it('charges exactly the total run time, in any completion order and between ticks', async () => {
    await fc.assert(
      fc.property(fc.array(anyStep, { maxLength: 60 }), (steps) => {
        const world = new World();
        for (const step of steps) world.do(step);
        world.endAll();
        expect(world.leftMs).toBe(1_000_000_000 - world.ranMs);
      }),
      { numRuns: 300 },
    );
  });
});
