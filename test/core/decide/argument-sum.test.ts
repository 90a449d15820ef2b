import { expect, it } from 'vitest';
import { type Call, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { createToolCost } from '../../../core/call/cost.ts';
import { readSummand } from '../../../core/decide/argument-sum.ts';
import { Decider } from '../../../core/decide/decider.ts';
import type { Decision } from '../../../core/decide/decision.ts';
import { actualOf, UNSENT } from '../../../core/decide/settlement.ts';
import { createCall } from '../sample-rules.ts';
import { allowedOf } from './obedient-callers.ts';
import { BOUNDS, planned } from './planned-sessions.ts';

const sum = (argument: string, bound: string): string =>
  `{name: ${argument}, match: {tools: [refund]}, unit: ArgumentSum, argument: ${argument}, ${bound}}`;
const total = (limit: number): string => `budget: {limit: ${limit}, period: Total}`;

function start(...limits: string[]) {
  const decider = new Decider(BOUNDS);
  const apply = (...given: string[]): void => decider.apply(planned(`{limits: [${given}]}`), 0);
  apply(...limits);
  const refund = (args: Call['args']): Decision => {
    const call = createCall({ kind: 'Tool', tool: 'refund', toolNames: ['refund'], args });
    const cost = createToolCost({ learnedMs: 0, strictMs: 0 });
    return decider.decide(
      { call, cost, metering: 'complete', hold: { maxHoldMs: 9_000 }, callerHash: () => 0 },
      0,
    );
  };
  return { decider, apply, refund };
}

const outcomeOf = (decision: Decision): string =>
  decision.kind === 'deny'
    ? `${decision.denial.reason} ${decision.denial.violations[0]?.limit}`
    : decision.kind;

it.each([
  [12.5, 12_500_000],
  ['12.50', 12_500_000],
  [0, 0],
  [1.005, 1_005_000],
  ['0.0000010', 1],
  ['1.0000001', 1_000_001],
  [1e-9, 1],
  [1e20, 1e15 + 1],
  [1e300, 1e15 + 1],
])('parses %o as %d millionths', (total, millionths) => {
  expect(readSummand({ order: { total } }, 'order.total')).toBe(millionths);
});

it('rejects values that a server could parse as a different amount', () => {
  const values = [-1, -1e-9, '-1', '', ' 1', '1e3', '0x10', '1,000', true, null, [1], {}, Number.NaN];
  const others = [undefined, UNREADABLE_ARGS, { Amount: 1 }, { amount: 1, AMOUNT: 900 }];
  for (const args of [...values.map((amount) => ({ amount })), ...others])
    expect(readSummand(args, 'amount'), JSON.stringify(args)).toBeUndefined();
  expect(readSummand({ a: [1] }, 'a.length')).toBeUndefined();
});

it('sums decimal arguments exactly, and denies a call without waiting for refunds from open calls', () => {
  const { refund } = start(sum('amount', 'budget: {limit: "0.3", period: Total}'));
  expect([0.1, 0.2, 0.000001, 0, 0.31].map((amount) => outcomeOf(refund({ amount })))).toEqual([
    ...['allow', 'allow', 'BUDGET_EXHAUSTED amount', 'allow', 'REQUEST_EXCEEDS_LIMIT amount'],
  ]);
});

it('sums two arguments separately and charges neither if one exceeds its limit', () => {
  const { refund } = start(sum('amount', total(100)), sum('items', total(3)));
  const calls = [
    [10, 2],
    [90, 2],
    [90, 1],
    [1, 0],
    [0, undefined],
  ];
  expect(calls.map(([amount, items]) => outcomeOf(refund({ amount, items })))).toEqual([
    ...['allow', 'BUDGET_EXHAUSTED items', 'allow', 'BUDGET_EXHAUSTED amount', 'ARGUMENT_NOT_SUMMED items'],
  ]);
});

it('charges a call that ran, whatever its outcome, and refunds one that did not', () => {
  const { decider, refund } = start(sum('amount', total(10)));
  decider.settle(allowedOf(refund({ amount: 10 })).reservation, UNSENT, 0);
  decider.settle(allowedOf(refund({ amount: 6 })).reservation, actualOf({ kind: 'ran', ranMs: 0 }), 0);
  decider.reportProgress(allowedOf(refund({ amount: 0 })).reservation, actualOf({ kind: 'counted' }), 0);
  expect([4.000001, 4].map((amount) => refund({ amount }).kind)).toEqual(['deny', 'allow']);
});

it("holds a call until the rate has room for the argument's value, even if limits change meanwhile", () => {
  const rate = sum('amount', 'rates: [{limit: 100, window: 10s}]');
  const { decider, apply, refund } = start(rate);
  refund({ amount: 100 });
  expect(outcomeOf(refund({ amount: 90 }))).toBe('SUM_RATE_EXCEEDED amount');
  expect(refund({ amount: 10, items: 1 }).kind).toBe('hold');
  apply(sum('items', total(1)), rate);
  expect(decider.wake(999)).toEqual([]);
  expect(decider.wake(1_000).map(({ decision }) => decision.kind)).toEqual(['allow']);
});

it('only records denials in Shadow mode', () => {
  const { refund } = start(sum('amount', `mode: Shadow, ${total(5)}`));
  const reasons = [{ amount: 5 }, { amount: 1 }, {}].map((args) => allowedOf(refund(args)).shadow?.reason);
  expect(reasons).toEqual([undefined, 'BUDGET_EXHAUSTED', 'ARGUMENT_NOT_SUMMED']);
});
