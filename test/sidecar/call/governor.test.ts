import { afterEach, describe, expect, it } from 'vitest';
import { BUDGET_WINDOW_MS } from '../../../core/bucket/bucket-shape.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { Governor } from '../../../sidecar/call/governor.ts';
import { costOf, createCall, createRule } from '../../core/sample-rules.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';

const SPENT_BY_ONE = createRule({
  unit: 'Requests',
  shape: {
    capacity: 1,
    limit: 1,
    windowMs: BUDGET_WINDOW_MS,
    calendar: { period: 'Hour', timeZone: 'UTC' },
  },
});
const REQUEST = {
  call: createCall(),
  cost: costOf({ Requests: 1 }),
  metering: 'complete',
  hold: { maxHoldMs: 0 },
  callerHash: () => 0,
} as const;

const clock = new VirtualClock();
const governor = new Governor({ maxBuckets: 10, maxKeysPerAgent: 10, maxChains: 10 }, clock);
afterEach(() => governor.close());

describe('a dry-run check', () => {
  it("uses a budget's new period even before the first call of that period", () => {
    governor.apply({ revision: 1, rules: [SPENT_BY_ONE], tools: [] });
    expect(governor.check(REQUEST).kind).toBe('allow');
    governor.decide(REQUEST, () => undefined);
    expect(governor.check(REQUEST).kind).toBe('deny');
    clock.skip(HOUR_MS);
    expect(governor.check(REQUEST).kind).toBe('allow');
  });
});
