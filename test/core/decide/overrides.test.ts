// Custom key parts and overrides in one process.

import { describe, expect, it } from 'vitest';
import { type Call, UNKNOWN } from '../../../core/call/call.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { keyOf } from '../../../core/key/key.ts';
import type { InheritedState } from '../../../core/key/key-table.ts';
import { toSharedCall } from '../../../core/lease/protocol/shared-call.ts';
import { readRuleUsage } from '../../../core/notices/budget-usage.ts';
import type { LimitRule } from '../../../core/policy/plan.ts';
import { type LimitsSource, toAllLimits } from '../../../core/view/limit-view.ts';
import { amounts, createCall, createRule, withOverrides } from '../sample-rules.ts';
import { BOUNDS, budgetOf } from './crashing-process.ts';
import { allowedOf, tokenRequest } from './obedient-callers.ts';

const per = ['tag:team'] as const;
const BUDGET = createRule({ unit: 'TotalTokens', per, shape: budgetOf(5) });
const KINDS = Object.entries({
  budget: BUDGET,
  rate: createRule({ per, shape: { capacity: 5, limit: 5, windowMs: 24 * HOUR_MS } }),
  'strict rate': createRule({ per, shape: { capacity: 5, limit: 5, windowMs: HOUR_MS, side: 'Log' } }),
  max: createRule({ unit: 'Concurrency', per, shape: { capacity: 5, limit: 0, windowMs: 0 } }),
});

const team = (name: string) => ({ 'tag:team': name });

class Process {
  readonly decider: Decider;
  #nowMs = 0;

  constructor(rule: LimitRule, past: InheritedState = { saved: [] }, wallMs = 0) {
    this.decider = new Decider(BOUNDS, past);
    this.decider.setWallClock(0, wallMs);
    this.edit(rule);
  }

  get source(): LimitsSource {
    const rules = this.decider.policySet?.rules ?? [];
    return { revision: 1, rules, statusesByKey: (rule) => this.decider.statusesByKey(rule, this.#nowMs) };
  }

  edit(rule: LimitRule): void {
    this.decider.apply({ revision: 1, rules: [rule], tools: [] }, this.#nowMs);
  }

  setClock(wallMs: number): void {
    this.#nowMs += 1_000;
    this.decider.setWallClock(this.#nowMs, wallMs);
  }

  /** Calls until a denial, or `most` times. Returns how many calls were allowed, and the amount in the denial. */
  use(keys: Call['keys'], most = 100): [allowed: number, quota?: number | undefined] {
    for (let allowed = 0; allowed < most; allowed++) {
      const decision = this.decider.decide(tokenRequest(1, 0, { call: createCall({ keys }) }), this.#nowMs);
      if (decision.kind === 'deny') return [allowed, decision.denial.violations[0]?.quota];
    }
    return [most];
  }
}

describe.each(KINDS)('overrides on a %s', (_, rule) => {
  it('each key has the amount of the first override that matches, and denials show it', () => {
    const process = new Process(withOverrides(rule, [team('rogue'), 0], [team('r*'), 20], [team('*'), 2]));
    const uses = ['rogue', 'research', 'risk', 'sales', UNKNOWN].map((name) => process.use(team(name)));
    // The first three fill the agent's quota of keys.
    expect(uses).toEqual([
      [0, 0],
      [20, 20],
      [20, 20],
      [2, 2],
      [5, 5],
    ]);
    expect(process.use(undefined)).toEqual([0, 5]);
  });

  it('usage is preserved when an override begins, is edited and expires', () => {
    const process = new Process(rule);
    expect(process.use(team('a'))).toEqual([5, 5]);
    process.edit(withOverrides(rule, [team('a'), 20]));
    expect(process.use(team('a'), 3)).toEqual([3]);
    process.edit(withOverrides(rule, [team('a'), 10, 5_000], [team('a'), 12, 6_000]));
    expect(process.use(team('a'))).toEqual([2, 10]);
    expect(process.decider.wallClock.nextResetWallMs).toBe(5_000);
    process.setClock(5_000);
    expect(process.use(team('a'))).toEqual([2, 12]);
    process.setClock(6_000);
    expect(process.use(team('a'))).toEqual([0, 5]);
    expect(process.use(team('b'))).toEqual([5, 5]);
  });

  it('keys in the overflow bucket share the lowest nonzero amount, and a key with amount 0 gets nothing', () => {
    const process = new Process(withOverrides(rule, [team('rogue'), 0], [team('big'), 20], [team('low'), 2]));
    for (const name of ['a', 'b', 'c']) process.use(team(name), 1);
    expect(process.use(team('rogue'))).toEqual([0, 0]);
    expect(process.use(team('big'))).toEqual([2, 2]);
    expect(process.use(team('d'))).toEqual([0, 2]);
  });
});

it("a key that leaves an overflow bucket inherits that bucket's usage, not its remaining amount", () => {
  const process = new Process(withOverrides(BUDGET, [team('big'), 20], [team('r*'), 0]));
  for (const name of ['r1', 'r2', 'r3']) process.use(team(name));
  expect(process.use(team('big'), 3)).toEqual([3]);
  process.setClock(1_000);
  process.decider.sweep(1_000);
  expect(process.use(team('big'))).toEqual([17, 20]);
});

it.each([
  ['within the period', 5_000],
  ['at the end of the period', HOUR_MS],
])(
  'a key carries no debt into the next period from an override that ends %s, even after a restart',
  (_, untilMs) => {
    const rule = withOverrides(BUDGET, [team('a'), 20, untilMs]);
    const process = new Process(rule);
    process.use(team('a'));
    const saved = process.decider.durable?.exact(0).records;
    expect(new Process(rule, { saved }, 6_000).use(team('a'))[0]).toBe(0);
    expect(new Process(rule, { saved }, HOUR_MS).use(team('a'))).toEqual([5, 5]);
    process.setClock(HOUR_MS);
    expect(process.use(team('a'))).toEqual([5, 5]);
  },
);

it.each([
  ['an override has expired', withOverrides(BUDGET, [team('a'), 20, 5_000])],
  ['the limit was lowered', createRule({ unit: 'TotalTokens', per, shape: budgetOf(20) })],
])('a denial reports only real overspending as debt after %s, even across a restart', (_, higher) => {
  const request = tokenRequest(1, 0, { call: createCall({ keys: team('a') }) });
  const debtsAfter = (overrun: number) => {
    const process = new Process(higher);
    process.use(team('a'), 19);
    const { reservation } = allowedOf(process.decider.decide(request, 0));
    process.decider.settle(reservation, amounts({ TotalTokens: 1 + overrun }), 0);
    process.setClock(6_000);
    if (higher.overrides === undefined) process.edit(BUDGET);
    const saved = process.decider.durable?.exact(1_000).records;
    return [process, new Process(BUDGET, { saved }, 7_000)].map(({ decider }) => {
      const decision = decider.decide(request, 1_000);
      return decision.kind === 'deny' ? decision.denial.violations[0]?.debt : decision.kind;
    });
  };
  expect([debtsAfter(0), debtsAfter(3)]).toEqual([
    [undefined, undefined],
    [3, 3],
  ]);
});

it('an override applies again once a clock that was ahead is corrected', () => {
  const process = new Process(withOverrides(BUDGET, [team('a'), 0, 9_000]));
  process.setClock(10_000);
  expect(process.use(team('a'), 1)).toEqual([1]);
  process.setClock(2_000);
  expect(process.use(team('a'))).toEqual([0, 0]);
});

it("views show each key's own amount, and a forbidden key is not shown as exhausted", () => {
  const rule = withOverrides({ ...BUDGET, quota: 0, shape: budgetOf(0) }, [team('a'), 20]);
  const process = new Process(rule);
  process.use(team('a'), 5);
  process.use(team('b'));
  expect(toAllLimits(process.source).limits).toMatchObject([
    { key: team('b'), quota: 0 },
    { key: team('a'), quota: 20, remaining: 15, usedPercent: 25 },
  ]);
  expect(readRuleUsage(process.source, [...process.source.rules]).next().value).toMatchObject([
    { share: 0.25 },
  ]);
});

it('`match.keys` matches only calls with those values, and a wildcard does not match a missing value', () => {
  const usesUnder = (globs: string[]): number[] => {
    const process = new Process({ ...BUDGET, per: [], match: { keys: { 'tag:team': globs } } });
    return [undefined, team('a'), team('b')].map((keys) => process.use(keys, 9)[0]);
  };
  expect(usesUnder(['b', 'c'])).toEqual([9, 9, 5]);
  expect(usesUnder(['*'])).toEqual([9, 5, 0]);
  expect(usesUnder([UNKNOWN])).toEqual([5, 9, 9]);
});

it('a key with a tag is unverified, and one with labels or claims is verified', () => {
  const call = createCall({ keys: { 'tag:a': 'x', 'label:a': 'x', 'claim:a': 'x' } });
  const parts = ['tag:a', 'tag:missing', 'label:a', 'claim:a'] as const;
  const trusts = parts.map((part) => keyOf({ ...BUDGET, per: [part] }, call).trust);
  expect(trusts).toEqual(['claimed', 'trusted', 'trusted', 'trusted']);
});

it('an owner receives only the custom values that its rules use as keys', () => {
  const call = createCall({ keys: { ...team('a'), 'claim:email': 'ann@example.com' } });
  expect(toSharedCall(call, [BUDGET]).keys).toEqual(team('a'));
  expect(toSharedCall(createCall(), [BUDGET])).not.toHaveProperty('keys');
});
