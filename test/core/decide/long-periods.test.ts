// Quarterly and yearly budgets, checked against a reference model that uses only period names.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { bucketOfCall } from '../../../core/budgets/budget-name.ts';
import type { Calendar } from '../../../core/common/calendar.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { budgetAct } from '../budgets/actions.ts';
import { amounts, costOf, createCall, createRule } from '../sample-rules.ts';

const LIMIT = 36_600;

function ruleOf(calendar: Calendar, given: Partial<LimitRule> = {}): LimitRule {
  const shape = { capacity: LIMIT, limit: LIMIT, windowMs: BUDGET_WINDOW_MS, calendar };
  return createRule({ unit: 'OutputTokens', reserve: 'Strict', shape, ...given });
}

/** Starts a process at `startMs` with the usage saved by an earlier one. */
function start(rule: LimitRule, startMs: number, saved: readonly UsageRecord[] = []) {
  const decider = new Decider({ maxBuckets: 10, maxKeysPerAgent: 10, maxChains: 10 }, { saved });
  decider.setWallClock(0, startMs);
  decider.apply({ revision: 1, rules: [rule], tools: [] }, 0);
  const at = (wallMs: number): number => {
    decider.setWallClock(wallMs - startMs, wallMs);
    decider.sweep(wallMs - startMs);
    return wallMs - startMs;
  };
  return {
    spend: (tokens: number, wallMs: number): Decision => {
      const request = {
        call: createCall(),
        cost: costOf({ OutputTokens: tokens }),
        hold: { maxHoldMs: 0 },
        callerHash: () => 0,
      };
      const decision = decider.decide({ ...request, metering: 'complete' }, at(wallMs));
      if (decision.kind === 'allow')
        decider.settle(decision.reservation, amounts({ OutputTokens: tokens }), at(wallMs));
      return decision;
    },
    add: (units: number, wallMs: number) =>
      decider.budgets.change(
        budgetAct(bucketOfCall(rule, createCall()), { kind: 'add', units }, { atMs: wallMs }),
        at(wallMs),
      ),
    /** Records that are not rewritten keep their saved values. */
    save: (wallMs: number): readonly UsageRecord[] => {
      const { records = [], forgotten = [] } = decider.durable?.exact(at(wallMs)) ?? {};
      return records.length + forgotten.length > 0 ? records : saved;
    },
  };
}

function nameOfPeriod({ period, timeZone }: Calendar, wallMs: number): string {
  const [month = 0, year] = new Date(wallMs)
    .toLocaleDateString('en-US', { timeZone, year: 'numeric', month: 'numeric' })
    .split('/')
    .map(Number);
  return period === 'Year' ? `${year}` : `${year} Q${Math.ceil(month / 3)}`;
}

type Step = { readonly afterMs: number; readonly kind: string; readonly units: number };

/** Checks each call against the reference model. */
function play(calendar: Calendar, steps: readonly Step[]): void {
  const rule = ruleOf(calendar);
  let wallMs = Date.UTC(2027, 11, 31);
  let process = start(rule, wallMs);
  const left = new Map<string, number>();
  for (const { afterMs, kind, units } of steps) {
    if (kind === 'restart') process = start(rule, wallMs + afterMs, process.save(wallMs));
    wallMs += afterMs;
    const name = nameOfPeriod(calendar, wallMs);
    const had = left.get(name) ?? LIMIT;
    if (kind === 'add') {
      process.add(units, wallMs);
      left.set(name, had + units);
    }
    if (kind !== 'spend') continue;
    expect(process.spend(units, wallMs).kind === 'allow').toBe(units <= had);
    if (units <= had) left.set(name, had - units);
  }
}

describe('a quarterly or yearly budget', () => {
  it('keeps spending and top-ups across restarts until its period ends', async () => {
    const calendars = fc.record({
      period: fc.constantFrom('Quarter', 'Year'),
      timeZone: fc.constantFrom('UTC', 'America/New_York', 'Asia/Kathmandu', 'Pacific/Auckland'),
    });
    const steps = fc.record({
      afterMs: fc.oneof(fc.nat(DAY_MS), fc.nat(100 * DAY_MS)),
      kind: fc.constantFrom('spend', 'spend', 'spend', 'add', 'restart'),
      units: fc.integer({ min: 1, max: LIMIT }),
    });
    await fc.assert(fc.property(calendars, fc.array(steps, { minLength: 20, maxLength: 40 }), play), {
      numRuns: 40,
    });
  });

  it('accrues over all 366 days of a leap year when paced', () => {
    const newYearMs = Date.UTC(2028, 0);
    const process = start(ruleOf({ period: 'Year', timeZone: 'UTC' }, { headStartPercent: 1 }), newYearMs);
    expect(process.spend(366, newYearMs).kind).toBe('allow');
    expect(process.spend(100, newYearMs + DAY_MS - 1).kind).toBe('deny');
    expect(process.spend(100, newYearMs + DAY_MS).kind).toBe('allow');
  });

  it('makes a call wait until the period ends, however long that takes', () => {
    const newYearMs = Date.UTC(2028, 0);
    const process = start(ruleOf({ period: 'Year', timeZone: 'UTC' }), newYearMs);
    process.spend(LIMIT, newYearMs);
    const decision = process.spend(1, newYearMs);
    const denial = decision.kind === 'deny' ? decision.denial : undefined;
    expect(denial).toMatchObject({
      class: 'DEFERRED',
      violations: [{ period: 'Year', windowSeconds: 366 * 86_400 }],
    });
    expect(Math.floor((denial?.waitMs ?? 0) / DAY_MS)).toBe(366);
  });
});
