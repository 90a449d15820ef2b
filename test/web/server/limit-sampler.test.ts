// The pace of a real budget of 100,000 tokens a day, in virtual time. Nobody reads it before a test does.

import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { LimitSampler } from '../../../web/server/limit-sampler.ts';
import { allowedOf, createDecider, tokenRequest } from '../../core/decide/obedient-callers.ts';
import { planned } from '../../core/decide/planned-sessions.ts';
import { amounts, costOf } from '../../core/sample-rules.ts';

const [SECOND, MINUTE, HOUR] = [1_000, 60_000, 3_600_000];

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

function createBudget() {
  const { rules } = planned(
    '{limits: [{name: day, unit: TotalTokens, per: [agent], budget: {limit: 100k, period: Day}}]}',
  );
  const decider = createDecider(rules);
  decider.setWallClock(0, 23 * HOUR);
  const sampler = new LimitSampler(
    { revision: 1, rules, standingsByKey: (rule) => decider.standingsByKey(rule, Date.now()) },
    { nowMs: () => Date.now() },
  );
  const reserve = (tokens: number) =>
    allowedOf(
      decider.decide(tokenRequest(tokens, 1, { cost: costOf({ TotalTokens: tokens }, {}) }), Date.now()),
    ).reservation;
  /** Makes a call of that many tokens, and waits; `times` times. */
  const spend = (tokens: number, waitMs: number, times = 1): void => {
    for (let call = 0; call < times; call++) {
      decider.settle(reserve(tokens), amounts({ TotalTokens: tokens }), Date.now());
      vi.advanceTimersByTime(waitMs);
    }
  };
  return { sampler, reserve, spend, pace: () => Math.round(sampler.read().limits[0]?.stepsPerMinute ?? -1) };
}

/** It has spent 10 tokens a minute for 20 minutes, from 23:00 on. */
function createCalmBudget() {
  const budget = createBudget();
  budget.sampler.start();
  budget.spend(10, MINUTE, 20);
  return budget;
}

it('follows a runaway within a minute, also a slow one', () => {
  const { spend, pace } = createCalmBudget();
  spend(50, 5 * SECOND, 12);
  expect(pace()).toBe(600);
});

it('forgets a runaway 15 minutes after its end', () => {
  const { spend, pace } = createCalmBudget();
  spend(500, 5 * SECOND, 12);
  spend(10, MINUTE, 2);
  expect(pace()).toBe(409);
  spend(10, MINUTE, 13);
  expect(pace()).toBe(10);
});

it('takes a single call for a runaway only if 15 such calls would use up the budget', () => {
  const { spend, pace } = createCalmBudget();
  vi.advanceTimersByTime(15 * MINUTE);
  spend(1_500, 0);
  expect(pace()).toBe(100);
  spend(30_000, 0);
  expect(pace()).toBe(31_500);
});

it('does not count what an open call has only reserved', () => {
  const { reserve, pace } = createCalmBudget();
  reserve(50_000);
  expect(pace()).toBe(10);
});

it('counts a new key from zero, but not what was spent before sampling began', () => {
  const [fresh, resumed] = [createBudget(), createBudget()];
  resumed.spend(60_000, 0);
  for (const { sampler } of [fresh, resumed]) sampler.start();
  vi.advanceTimersByTime(20 * MINUTE);
  fresh.spend(60_000, 0);
  expect([fresh.pace(), resumed.pace()]).toEqual([60_000, 0]);
});

it('follows a runaway into the next period', () => {
  const { spend, pace } = createCalmBudget();
  vi.advanceTimersByTime(39 * MINUTE);
  spend(500, 5 * SECOND, 26);
  expect(pace()).toBe(6_000);
});

it('leaves no timer behind', () => {
  createCalmBudget().sampler.stop();
  expect(vi.getTimerCount()).toBe(0);
});
