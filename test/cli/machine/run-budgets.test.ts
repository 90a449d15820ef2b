// Tests which saved budgets are hidden because their run has ended.

import { hostname } from 'node:os';
import { expect, it } from 'vitest';
import { belongsToEndedRun, createUniquePodName } from '../../../cli/machine/run-budgets.ts';
import type { UsageRecord } from '../../../core/key/durable-usage.ts';

const DAY_MS = 86_400_000;
const NOW_MS = Date.UTC(2027, 0, 1);
/** Above the highest pid of any system. */
const KILLED = `${hostname()}:pid-2000000000-0a0a0a0a`;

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
  ['this run', recordOf(createUniquePodName()), true],
  ['another live run', recordOf(`${hostname()}:pid-${process.ppid}-0a0a0a0a`), true],
  ['a run that was killed', recordOf(KILLED), false],
  ['a run on another host', recordOf('other:pid-7-0a0a0a0a'), true],
  ['a killed run whose name can be reused', recordOf(`${hostname()}:pid-2000000000`), false],
  ['a run named with --pod', recordOf('nightly'), true],
  ['a killed run with a daily period', recordOf(KILLED, { periodEndMs: NOW_MS + DAY_MS }), true],
])('the saved budget of %s is listed or hidden as expected', (_what, record, isListed) => {
  expect(!belongsToEndedRun(record)).toBe(isListed);
});
