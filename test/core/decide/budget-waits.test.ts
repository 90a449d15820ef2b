import { expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { TYPICAL } from '../../../core/call/cost.ts';
import { createCostVector, UNIT_INDEX } from '../../../core/call/unit.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { Decider } from '../../../core/decide/decider.ts';
import { costOf, createCall, createRule } from '../sample-rules.ts';

it('a call denied by a budget with learned reservations is allowed in the next period, even if debt leaves less than the call reserves', () => {
  const decider = new Decider({ maxBuckets: 10, maxKeysPerAgent: 10, maxChains: 10 });
  const calendar = { period: 'Hour', timeZone: 'UTC' } as const;
  const shape = { capacity: 100, limit: 100, windowMs: BUDGET_WINDOW_MS, calendar };
  decider.apply({ revision: 1, rules: [createRule({ unit: 'TotalTokens', shape })], tools: [] }, 0);
  const cost = [...(costOf({ TotalTokens: 100 }) as readonly number[])];
  cost[TYPICAL + UNIT_INDEX.TotalTokens] = 5;
  const request = {
    call: createCall(),
    cost,
    metering: 'complete',
    hold: { maxHoldMs: 0 },
    callerHash: () => 0,
  } as const;
  const first = decider.decide(request, 0);
  if (first.kind !== 'allow') throw new Error('an empty budget has room');
  const used = createCostVector();
  used[UNIT_INDEX.TotalTokens] = 101;
  decider.settle(first.reservation, used, 1);
  const denied = decider.decide(request, 1);
  expect(denied).toMatchObject({ kind: 'deny', denial: { waitMs: HOUR_MS - 1 } });
});
