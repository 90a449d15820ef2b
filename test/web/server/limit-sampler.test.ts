// Samples the spending rate of a real budget of 100,000 tokens a day, in virtual time. Only the test reads the budget.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, expect, it } from 'vitest';
import { Decider } from '../../../core/decide/decider.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';
import { KEYS_OF_STEP } from '../../../core/notices/budget-keys.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import type { KeyStatus } from '../../../core/view/limit-status.ts';
import { LimitSampler } from '../../../web/server/limit-sampler.ts';
import { allowedOf, createDecider, tokenRequest } from '../../core/decide/obedient-callers.ts';
import { planned } from '../../core/decide/planned-sessions.ts';
import { amounts, costOf } from '../../core/sample-rules.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

const [SECOND, MINUTE, HOUR] = [1_000, 60_000, 3_600_000];
const POLICY = '{limits: [{name: day, unit: TotalTokens, per: [agent], budget: {limit: 100k, period: Day}}]}';

let clock: VirtualClock;
beforeEach(() => {
  clock = new VirtualClock();
});

function createBudget() {
  const { rules } = planned(POLICY);
  const decider = createDecider(rules);
  decider.setWallClock(0, 23 * HOUR);
  const sampler = new LimitSampler(
    { revision: 1, rules, statusesByKey: (rule) => decider.statusesByKey(rule, clock.nowMs()) },
    clock,
  );
  const reserve = (tokens: number) =>
    allowedOf(
      decider.decide(tokenRequest(tokens, 1, { cost: costOf({ TotalTokens: tokens }, {}) }), clock.nowMs()),
    ).reservation;
  /** Spends `tokens` and then waits, repeated `times` times. */
  const spend = (tokens: number, waitMs: number, times = 1): void => {
    for (let call = 0; call < times; call++) {
      decider.settle(reserve(tokens), amounts({ TotalTokens: tokens }), clock.nowMs());
      clock.advance(waitMs);
    }
  };
  return { sampler, reserve, spend, pace: () => Math.round(sampler.read().limits[0]?.stepsPerMinute ?? -1) };
}

/** A budget that has spent 10 tokens per minute for 20 minutes, starting at 23:00. */
function createCalmBudget() {
  const budget = createBudget();
  budget.sampler.start();
  budget.spend(10, MINUTE, 20);
  return budget;
}

it('detects a runaway within a minute, even a slow one', () => {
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

it('treats a single call as a runaway only if 15 such calls would exhaust the budget', () => {
  const { spend, pace } = createCalmBudget();
  clock.advance(15 * MINUTE);
  spend(1_500, 0);
  expect(pace()).toBe(100);
  spend(30_000, 0);
  expect(pace()).toBe(31_500);
});

it('does not count the reservation of an open call as spending', () => {
  const { reserve, pace } = createCalmBudget();
  reserve(50_000);
  expect(pace()).toBe(10);
});

it('counts all spending of a new key, but ignores spending from before sampling began', () => {
  const [fresh, resumed] = [createBudget(), createBudget()];
  resumed.spend(60_000, 0);
  for (const { sampler } of [fresh, resumed]) sampler.start();
  clock.advance(20 * MINUTE);
  fresh.spend(60_000, 0);
  expect([fresh.pace(), resumed.pace()]).toEqual([60_000, 0]);
});

it("does not mistake a newly acquired shard's saved usage for a runaway", () => {
  const { rules } = planned(POLICY);
  const takeOver = (saved: readonly UsageRecord[]) => {
    const decider = new Decider({ maxBuckets: 10, maxKeysPerAgent: 10, maxChains: 10 }, { saved });
    decider.setWallClock(0, 0);
    decider.apply({ revision: 1, rules, tools: [] }, 0);
    return decider;
  };
  const previous = takeOver([]);
  const { reservation } = allowedOf(previous.decide(tokenRequest(60_000, 1), 0));
  previous.settle(reservation, amounts({ TotalTokens: 60_000 }), 0);
  let owner: typeof previous | undefined;
  const statusesByKey = (rule: LimitRule) => owner?.statusesByKey(rule, clock.nowMs()) ?? [];
  const sampler = new LimitSampler({ revision: 1, rules, statusesByKey }, clock);
  sampler.start();
  owner = takeOver(previous.durable?.exact(0).records ?? []);
  clock.advance(20 * SECOND);
  expect(sampler.read().limits).toMatchObject([{ usedPercent: 60, stepsPerMinute: 0 }]);
});

it('keeps tracking a runaway into the next period', () => {
  const { spend, pace } = createCalmBudget();
  clock.advance(39 * MINUTE);
  spend(500, 5 * SECOND, 26);
  expect(pace()).toBe(6_000);
});

/** A sampler of a rate and a budget with 10,000 keys each. `listed` has the limit of each key that it has read. */
function createCrowd() {
  const { rules } = planned(`{limits: [
    {name: rate, unit: Requests, per: [agent], rates: [{limit: 5, window: 1h}]},
    {name: day, unit: TotalTokens, per: [agent], budget: {limit: 100k, period: Day}}]}`);
  const decider = createDecider(rules);
  decider.setWallClock(0, 0);
  decider.decide(tokenRequest(10, 1), 0);
  const listed: string[] = [];
  function* statusesByKey(rule: LimitRule): Iterable<KeyStatus> {
    for (const entry of decider.statusesByKey(rule, 0))
      for (let key = 0; key < 10_000; key++) {
        listed.push(rule.limit);
        yield { ...entry, key: [`a${key}`] };
      }
  }
  return {
    listed,
    sampler: new LimitSampler({ revision: 1, rules, statusesByKey }, clock),
  };
}

it('samples only budgets, and yields to the event loop between them', async () => {
  const { listed, sampler } = createCrowd();
  sampler.start();
  expect(listed.length).toBe(KEYS_OF_STEP);
  while (clock.nextMs === Number.POSITIVE_INFINITY) await nextTurn();
  expect([listed.length, new Set(listed)]).toEqual([10_000, new Set(['day'])]);
});

it('leaves no timer behind if it is stopped during a sample', async () => {
  const { listed, sampler } = createCrowd();
  sampler.start();
  sampler.stop();
  for (let turn = 0; turn < 10; turn++) await nextTurn();
  expect([listed.length, clock.nextMs]).toEqual([KEYS_OF_STEP, Number.POSITIVE_INFINITY]);
});

it('leaves no timer running after it is stopped', () => {
  createCalmBudget().sampler.stop();
  expect(clock.nextMs).toBe(Number.POSITIVE_INFINITY);
});
