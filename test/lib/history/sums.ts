// Sample hourly totals for the usage history tests, and a reference model for history queries.

import * as fc from 'fast-check';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import { toColumns } from '../../../core/history/custom-columns.ts';
import { DIMENSIONS, type HourSum, NO_AMOUNTS, sumAmounts } from '../../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryRow } from '../../../core/history/usage-history.ts';

/** A Monday, 00:00 UTC. */
export const START_MS = Date.UTC(2025, 2, 3);

export const EVER = { fromMs: 0, toMs: Number.MAX_SAFE_INTEGER };

export function sumOf(given: Partial<HourSum> = {}): HourSum {
  return {
    hourMs: START_MS,
    namespace: 'default',
    agent: 'coder',
    user: 'lead',
    session: 's1',
    tool: 'unknown',
    model: 'gpt-5',
    upstream: 'openai',
    labels: '',
    claims: '',
    tags: '',
    project: '',
    client: '',
    policies: '',
    reason: '',
    limit: '',
    ...NO_AMOUNTS,
    calls: 1,
    spendMicros: 100,
    ...given,
  };
}

export const BY_TEAM = { ...EVER, by: ['labels', 'claims'] } as const;

/**
 * Generates calls from six teams, identified by label and claim. Every call has a unique tag, and the sixth team
 * appears only in the last call.
 */
export function floodOfTags(count: number, hourMs = START_MS): HourSum[] {
  return Array.from({ length: count }, (_, at) => {
    const team = at === count - 1 ? 'late' : `team-${at % 5}`;
    return sumOf({
      hourMs,
      ...toColumns({ 'label:team': team, 'claim:team': team, 'tag:job': `job-${at}` }),
    });
  });
}

const name = fc.constantFrom('a', 'b', "o'; DROP TABLE hour; --", 'عميل', 'A');

/** An arbitrary sum within a three-day span. */
export const anySum: fc.Arbitrary<HourSum> = fc
  .record({
    ...Object.fromEntries(DIMENSIONS.map((dimension) => [dimension, name])),
    hourMs: fc.nat(71).map((hour) => START_MS + hour * HOUR_MS),
    calls: fc.nat(9),
    denied: fc.nat(9),
    inputTokens: fc.nat(1e9),
    spendMicros: fc.nat(2e9),
    guessedMicros: fc.nat(9),
    cacheReadTokens: fc.nat(9),
    cacheUnknownTokens: fc.nat(9),
    cacheLostMicros: fc.nat(9),
    subscriptionMicros: fc.nat(9),
    cacheWriteTokens: fc.nat(9),
    unpricedCalls: fc.nat(9),
    shadowDenied: fc.nat(9),
    longHolds: fc.nat(9),
    heldMs: fc.nat(9),
    firstMs: fc.nat(9),
  })
  .map((sum) => sumOf({ ...sum, lastMs: sum.firstMs && sum.firstMs + sum.calls }));

export const anyQuery: fc.Arbitrary<HistoryQuery> = fc.record({
  fromMs: fc.nat(40 * HOUR_MS).map((ms) => START_MS + ms),
  toMs: fc.nat(40).map((hour) => START_MS + (35 + hour) * HOUR_MS),
  by: fc.subarray([...DIMENSIONS, 'hourMs' as const]),
  where: fc.record({ agent: fc.array(name), model: fc.array(name) }, { requiredKeys: [] }),
});

export function answerOf(
  sums: readonly HourSum[],
  { fromMs, toMs, by, where = {} }: HistoryQuery,
): HistoryRow[] {
  const chosen = sums.filter(
    (sum) =>
      sum.hourMs >= fromMs &&
      sum.hourMs < toMs &&
      DIMENSIONS.every((dimension) => where[dimension]?.includes(sum[dimension]) ?? true),
  );
  const keyOf = (sum: HourSum) => Object.fromEntries(by.map((field) => [field, sum[field]]));
  const groups = new Map<string, HourSum[]>();
  for (const sum of chosen) {
    const key = JSON.stringify(keyOf(sum));
    groups.set(key, [...(groups.get(key) ?? []), sum]);
  }
  return [...groups].map(([key, all]) => ({ ...JSON.parse(key), ...sumAmounts(all) }));
}

/** Normalizes row and field order for comparison. */
export function sorted(rows: readonly HistoryRow[]): string[] {
  return rows.map((row) => JSON.stringify(Object.entries(row).sort())).sort();
}

/** One sum for each of the 35 days before `wallMs`. The calls grow by 5 % a day in the last 14. */
export function growingSums(wallMs: number, given: Partial<HourSum> = {}): HourSum[] {
  const firstMs = wallMs - (wallMs % DAY_MS) - 35 * DAY_MS;
  return Array.from({ length: 35 }, (_, day) =>
    sumOf({
      hourMs: firstMs + day * DAY_MS,
      calls: Math.round(100 * 1.05 ** Math.max(0, day - 20)),
      ...given,
    }),
  );
}
