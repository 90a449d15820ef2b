// Tests which saved budgets are hidden because they end with their run.

import { hostname } from 'node:os';
import { expect, it } from 'vitest';
import { belongsToRun, createUniquePodName } from '../../../cli/machine/run-budgets.ts';
import { DAY_MS } from '../../../core/common/time-units.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';

const NOW_MS = Date.UTC(2027, 0, 1);

function recordOf(pod: string, changes: Partial<UsageRecord> = {}): UsageRecord {
  return {
    ruleId: 'RateLimitPolicy/default/command-line/run-budget/USD/pod/Total',
    kind: 'key',
    key: ['trusted', '', pod],
    payer: '',
    used: 5,
    mostAllowed: 9,
    wallMs: NOW_MS,
    periodEndMs: Number.POSITIVE_INFINITY,
    ...changes,
  };
}

it.each([
  ['a run', recordOf(createUniquePodName()), true],
  ['a run whose name can be reused', recordOf(`${hostname()}:pid-2000000000`), true],
  ['a run named with --pod', recordOf('nightly'), false],
  ['a run with a daily period', recordOf(createUniquePodName(), { periodEndMs: NOW_MS + DAY_MS }), false],
])('the budget of %s ends with it, or does not', (_what, record, ends) => {
  expect(belongsToRun(record)).toBe(ends);
});
