// The slots that an owner's decider keeps for higher priorities.

import { expect, it } from 'vitest';
import type { Priority } from '../../../core/policy/policy.ts';
import { WEIGHTS } from '../../../core/policy/priority.ts';
import { KEPT_MS } from '../../../core/queue/priority-slots.ts';
import { allowedOf, createDecider, tokenRequest } from '../decide/obedient-callers.ts';
import { createCall, createRule } from '../sample-rules.ts';

function createLimit(max: number) {
  const shape = { capacity: max, limit: 0, windowMs: 0 };
  const decider = createDecider([createRule({ unit: 'Concurrency', shape, maxWaitMs: 60_000 })]);
  const call = (priority: Priority, nowMs: number) => {
    const given = { call: createCall({ agent: priority }), weightUnder: () => WEIGHTS[priority] };
    return decider.decide(tokenRequest(1, 0, { ...given, hold: { maxHoldMs: 60_000 } }), nowMs);
  };
  /** Makes `count` calls, and returns those that are allowed. */
  const flood = (priority: Priority, count: number, nowMs: number) =>
    Array.from({ length: count }, () => call(priority, nowMs)).filter((each) => each.kind === 'allow');
  const end = (calls: readonly { reservation: number }[], nowMs: number) => {
    for (const { reservation } of calls) decider.settle(reservation, undefined, nowMs);
  };
  const woken = (nowMs: number) => decider.wake(nowMs).map(({ held }) => held.call.agent);
  return { decider, call, flood, end, woken };
}

it.each([
  { max: 4, first: 'Critical', needed: 1, second: 'Background', expected: 3 },
  { max: 4, first: 'Critical', needed: 4, second: 'Background', expected: 1 },
  { max: 12, first: 'Critical', needed: 12, second: 'High', expected: 4 },
  { max: 1, first: 'Critical', needed: 1, second: 'Background', expected: 1 },
  { max: 4, first: 'Normal', needed: 2, second: 'Normal', expected: 4 },
  { max: 4, first: 'Low', needed: 2, second: 'Normal', expected: 4 },
] as const)('of $max slots, after $first has needed $needed, $second gets $expected', (row) => {
  const { max, first, needed, second, expected } = row;
  const { flood, end } = createLimit(max);
  end(flood(first, needed, 0), 100);
  expect(flood(second, max, 200)).toHaveLength(expected);
});

it('a call takes a kept slot although lower priorities are waiting', () => {
  const { call, flood, end } = createLimit(4);
  end(flood('Critical', 1, 0), 100);
  flood('Background', 10, 200);
  expect(call('Critical', 300).kind).toBe('allow');
});

it('waiting calls count as needed, and get the next slots ahead of an earlier call', () => {
  const { flood, end, woken } = createLimit(4);
  const running = flood('Background', 10, 0);
  flood('Critical', 2, 100);
  end(running, 200);
  expect(woken(200).sort()).toEqual(['Background', 'Background', 'Critical', 'Critical']);
});

it('slots are kept from the end of the last call, however long it ran', () => {
  const { decider, call, flood, end, woken } = createLimit(2);
  end([allowedOf(call('High', 0))], 100_000);
  flood('Low', 2, 100_000);
  expect([woken(100_000), decider.nextWakeMs()]).toEqual([[], 100_000 + KEPT_MS]);
  expect(woken(100_000 + KEPT_MS)).toEqual(['Low']);
});
