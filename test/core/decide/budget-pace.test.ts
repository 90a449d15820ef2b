// Paced budgets: usage never exceeds the head start plus the elapsed fraction of the period.

import { describe, expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import { TYPICAL } from '../../../core/call/cost.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import type { DecideRequest } from '../../../core/chain/decide-request.ts';
import type { Calendar } from '../../../core/common/calendar.ts';
import { HOUR_MS, MINUTE_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import { toMessage } from '../../../core/denial/message.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { createChoices } from '../../../scripts/corpus/random.ts';
import { budgetAct } from '../budgets/actions.ts';
import { allowedOf } from '../lease/meter.ts';
import { SharedWorld } from '../lease/shared-world.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';

const HOURLY: Calendar = { period: 'Hour', timeZone: 'UTC' };

/** 6,000 per hour, with 600 available immediately and 100 released each minute. */
function pacedOf(given: Partial<LimitRule> = {}, calendar = HOURLY): LimitRule {
  const shape = { capacity: 6_000, limit: 6_000, windowMs: BUDGET_WINDOW_MS, calendar };
  return createRule({ unit: 'OutputTokens', shape, headStartPercent: 10, ...given });
}

/** A simulated process whose wall clock reads `startMs` at monotonic time 0. */
class Process {
  readonly decider: Decider;
  nowMs = 0;
  readonly #startMs: number;

  constructor(rule: LimitRule, startMs = 0, saved: readonly UsageRecord[] = []) {
    this.#startMs = startMs;
    this.decider = new Decider({ maxBuckets: 10, maxKeysPerAgent: 10, maxChains: 10 }, { saved });
    this.pass(0);
    this.decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
  }

  pass(ms: number): void {
    this.nowMs += ms;
    this.decider.setWallClock(this.nowMs, this.#startMs + this.nowMs);
  }

  open(tokens: number, given: Partial<DecideRequest> = {}): Decision {
    const cost = costOf({ OutputTokens: tokens });
    const request = { call: createCall(), cost, hold: { maxHoldMs: MINUTE_MS }, callerHash: () => 0 };
    return this.decider.decide({ ...request, metering: 'complete', ...given }, this.nowMs);
  }

  /** Makes a call that ends immediately. Returns whether it was allowed. */
  spend(tokens: number, used = tokens): boolean {
    const decision = this.open(tokens);
    if (decision.kind !== 'allow') return false;
    return this.decider.settle(decision.reservation, amounts({ OutputTokens: used }), this.nowMs);
  }

  denialOf(tokens: number, given: Partial<DecideRequest> = {}) {
    const decision = this.open(tokens, given);
    if (decision.kind !== 'deny') throw new Error(`the call was not refused: ${decision.kind}`);
    return decision.denial;
  }
}

describe('a paced budget', () => {
  it('makes its initial allowance available immediately, then denies calls with a wait and a reason', () => {
    const process = new Process(pacedOf());
    expect(process.spend(600)).toBe(true);
    const denial = process.denialOf(50);
    expect(denial).toMatchObject({ class: 'THROTTLED', reason: 'PACE_EXCEEDED', waitMs: 30_000 });
    expect(toMessage(denial)).toContain('left 0, requested 50. This budget is paced');
  });

  it('carries unspent amounts forward within a period, but not into the next', () => {
    const process = new Process(pacedOf());
    process.pass(30 * MINUTE_MS);
    expect([process.spend(3_601), process.spend(3_600)]).toEqual([false, true]);
    process.pass(30 * MINUTE_MS);
    expect([process.spend(601), process.spend(600)]).toEqual([false, true]);
  });

  it("is exhausted only when fully spent, and then reports a wait based on the next period's pace", () => {
    const process = new Process(pacedOf());
    process.pass(59 * MINUTE_MS);
    expect(process.spend(6_000)).toBe(true);
    expect(process.denialOf(700)).toMatchObject({ reason: 'BUDGET_EXHAUSTED', waitMs: 2 * MINUTE_MS });
  });

  it('is not exhausted while open calls may refund enough', () => {
    const process = new Process(pacedOf({ reserve: 'Strict' }));
    const unknown = (tokens: number) => ({ cost: costOf({ OutputTokens: tokens }, {}) });
    process.spend(100);
    expect(process.open(500, unknown(500)).kind).toBe('allow');
    expect(process.denialOf(5_500)).toMatchObject({ reason: 'PACE_EXCEEDED', waitMs: 50 * MINUTE_MS });
  });

  it('makes a top-up available immediately and does not count spending from the top-up as debt', () => {
    const rule = pacedOf();
    const process = new Process(rule);
    process.spend(600);
    process.decider.budgets.change(
      budgetAct(bucketOfCall(rule, createCall()), { kind: 'add', units: 3_000 }),
      0,
    );
    expect(process.spend(3_000)).toBe(true);
    process.pass(59 * MINUTE_MS);
    expect(process.spend(5_400)).toBe(true);
    expect(process.denialOf(600).waitMs).toBe(MINUTE_MS);
  });

  it.each([1, 2, 3])(
    'reports waits that are exact to the millisecond, including with debt (seed %i)',
    (seed) => {
      const { between } = createChoices(seed);
      const process = new Process(pacedOf({ headStartPercent: between(1, 99) }), between(0, HOUR_MS));
      let waits = 0;
      for (let i = 0; i < 300; i++) {
        const tokens = between(1, i % 5 === 0 ? 6_000 : 500);
        if (process.spend(tokens, between(0, i % 7 === 0 ? 15_000 : tokens))) continue;
        process.pass(process.denialOf(tokens).waitMs - 1);
        expect(process.spend(tokens)).toBe(false);
        process.pass(1);
        expect(process.spend(tokens)).toBe(true);
        waits += 1;
      }
      expect(waits).toBeGreaterThan(50);
    },
  );

  it.each([
    ['2026-03-28T23:00Z', 23],
    ['2026-10-24T22:00Z', 25],
  ])('spreads the day that begins at %s over its %i hours', (start, hours) => {
    const process = new Process(pacedOf({}, { period: 'Day', timeZone: 'Europe/Paris' }), Date.parse(start));
    expect(process.denialOf(3_600).waitMs).toBe((hours * HOUR_MS) / 2);
  });

  it('holds a call until enough budget has accrued', () => {
    const process = new Process(pacedOf({ maxWaitMs: 10_000 }));
    process.spend(600);
    expect(process.open(10).kind).toBe('hold');
    expect(process.decider.nextWakeMs()).toBe(6_000);
    expect(process.decider.wake(6_000)).toMatchObject([{ decision: { kind: 'allow' } }]);
  });

  it('makes a call wait only for its typical cost when its reservation is larger', () => {
    const process = new Process(pacedOf());
    process.spend(600);
    const cost = Array.from(costOf({ OutputTokens: 400 }, {})).with(TYPICAL + UNIT_INDEX.OutputTokens, 100);
    expect(process.denialOf(0, { cost }).waitMs).toBe(MINUTE_MS);
    process.pass(MINUTE_MS);
    expect(process.open(0, { cost }).kind).toBe('allow');
  });

  it('lowers a strict output cap to the accrued amount, but not as far as a nearly exhausted budget would', () => {
    const process = new Process(pacedOf({ reserve: 'Strict' }));
    const price = { inputMicros: 0, outputMicrosPerMTok: 0 };
    const output = { tokens: 4_000, least: 100, leastBeside: 700, isKept: true, price };
    expect(process.denialOf(4_000, { output }).waitMs).toBe(MINUTE_MS);
    process.pass(2 * MINUTE_MS);
    expect(process.open(4_000, { output })).toMatchObject({ kind: 'allow', cap: { tokens: 800 } });
  });

  it('reports percentages relative to the full budget', () => {
    const process = new Process(pacedOf());
    const decision = process.open(600);
    const standings = decision.kind === 'allow' ? process.decider.statuses.ofChain(decision.chain, 0) : [];
    expect(standings).toMatchObject([{ usedPercent: 10, remaining: 5_400 }]);
  });

  it('allows the call in Shadow mode and records what it would have done', () => {
    const decision = new Process(pacedOf({ shadow: true })).open(700);
    expect(decision).toMatchObject({ kind: 'allow', shadow: { reason: 'PACE_EXCEEDED', waitMs: MINUTE_MS } });
  });

  it('continues after a restart, even if pacing was just added', () => {
    const { headStartPercent: _, ...unpaced } = pacedOf();
    const before = new Process(unpaced);
    before.spend(2_000);
    const after = new Process(pacedOf(), 10 * MINUTE_MS, before.decider.durable?.exact(0)?.records);
    expect(after.denialOf(100).waitMs).toBe(5 * MINUTE_MS);
  });
});

describe('sidecars under a paced budget', () => {
  const rule = pacedOf({ failureMode: 'Closed', maxWaitMs: 2_000 });
  const dueAt = (ms: number): number => 600 + (100 * ms) / MINUTE_MS;

  it.each([1, 2, 3])('never jointly exceed the pace despite lost messages and crashes: seed %i', (seed) => {
    const world = new SharedWorld({ seed, rule, sidecars: 5, faults: { lost: 20, doubled: 20, late: 20 } });
    for (let at = 0; at < 5; at++)
      world.keepCalling(at, 0.3, () => ({ units: world.choices.between(1, 20) }));
    world.run(3 * MINUTE_MS);
    world.restart(0);
    world.killOwner();
    world.run(5_000);
    world.startOwner();
    world.run(7 * MINUTE_MS);
    let used = 0;
    for (const call of allowedOf(world.calls)) {
      used += call.used;
      expect(used).toBeLessThanOrEqual(dueAt(call.atMs));
    }
    // A crash forfeits the usage persisted in advance (1/64 of the limit) and the reservations of in-flight calls.
    expect(used).toBeGreaterThan(dueAt(world.nowMs) - 6_000 / 64 - 60);
    expect(world.calls.map(({ reason }) => reason)).toContain('PACE_EXCEEDED');
  });

  it('return their shares when pacing is enabled', () => {
    const { headStartPercent: _, ...unpaced } = rule;
    const world = new SharedWorld({ seed: 1, rule: unpaced, sidecars: 3 });
    for (let at = 0; at < 3; at++) world.keepCalling(at, 1, () => ({ units: 5 }));
    expect(world.run(20_000).some(({ hasAsked }) => !hasAsked)).toBe(true);
    world.edit(rule, [0, 1, 2]);
    world.run(2 * MINUTE_MS);
    const used = 5 * allowedOf(world.calls).length;
    expect(used).toBeLessThanOrEqual(dueAt(world.nowMs));
    expect(used).toBeGreaterThan(dueAt(world.nowMs) - 20);
  });
});
