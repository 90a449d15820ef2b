// Sample sums, and a reference implementation of queries.

import { DIMENSIONS, type HourSum, NO_AMOUNTS, sumAmounts } from '../../../core/history/hour-sum.ts';
import type { HistoryQuery, HistoryRow } from '../../../core/history/usage-history.ts';

/** Midnight UTC. */
export const START_MS = Date.UTC(2026, 2, 2);

export const EVER = { fromMs: 0, toMs: 10 ** 14 };

export function sumOf(given: Partial<HourSum> = {}): HourSum {
  return {
    hourMs: START_MS,
    namespace: 'team',
    agent: 'coder',
    user: 'unknown',
    session: 'unknown',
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
    spendMicros: 10,
    ...given,
  };
}

/** Sorts rows into a canonical order for comparison. */
export function sorted(rows: readonly HistoryRow[]): HistoryRow[] {
  const keyOf = (row: HistoryRow): string => [row.hourMs, ...DIMENSIONS.map((name) => row[name])].join();
  return rows.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
}

export function grouped(sums: readonly HourSum[], by: HistoryQuery['by']): HistoryRow[] {
  const groups = Map.groupBy(sums, (sum) =>
    JSON.stringify(Object.fromEntries(by.map((name) => [name, sum[name]]))),
  );
  return sorted([...groups].map(([key, group]) => ({ ...JSON.parse(key), ...sumAmounts(group) })));
}
