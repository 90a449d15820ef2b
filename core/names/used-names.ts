// The query for the agents, models and upstreams of recent calls.

import type { HistoryQuery, HistoryRow } from '../history/usage-history.ts';

/** The lookback window. It is long enough to include an agent that runs once a week. */
const RECENT_MS = 8 * 24 * 3_600_000;

/** Builds a history query that lists each namespace, agent, model and upstream of the eight days before `wallMs`. */
export function recentNamesQuery(wallMs: number): HistoryQuery {
  return { fromMs: wallMs - RECENT_MS, toMs: wallMs + 1, by: ['namespace', 'agent', 'model', 'upstream'] };
}

/** The distinct agents, models or upstreams in these rows. */
export function namesIn(rows: readonly HistoryRow[], dimension: 'agent' | 'model' | 'upstream'): string[] {
  return [...new Set(rows.flatMap((row) => row[dimension] ?? []))];
}
