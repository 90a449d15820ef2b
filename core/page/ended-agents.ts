// The agents that only the usage history knows.

import { DAY_MS } from '../common/time-units.ts';
import { parseColumn } from '../history/custom-columns.ts';
import { OTHERS } from '../history/hour-sum.ts';
import type { HistoryRow } from '../history/usage-history.ts';
import { type AgentActivity, MAX_CALLERS, toIdleAgent } from './agent-activity.ts';
import { toNameKey } from './viewer-context.ts';

/** How far back to query, and by what. This covers every agent in the spend table. A session ends with its process. */
export const PAST_CALLERS_MS = 32 * DAY_MS;
export const CALLER_COLUMNS = ['namespace', 'agent', 'user', 'labels', 'policies', 'reason'] as const;

/** Returns each agent of these rows with its latest callers. */
export function toEndedAgents(
  rows: readonly HistoryRow[],
  scopesOf: (row: HistoryRow) => readonly string[] | undefined,
): AgentActivity[] {
  const newestFirst = rows.filter(({ agent }) => agent !== OTHERS).sort((a, b) => b.lastMs - a.lastMs);
  const byAgent = Map.groupBy(newestFirst, ({ namespace = '', agent = '' }) => toNameKey(namespace, agent));
  return Array.from(byAgent.values(), (own) => {
    const [{ namespace = '', agent = '', lastMs = 0, reason } = {}] = own;
    const latest = own.filter((row) => row.lastMs >= lastMs - DAY_MS);
    const callers = [
      ...new Map(latest.map((row) => [[row.user, row.labels, row.policies].join('\n'), row])).values(),
    ]
      .slice(0, MAX_CALLERS)
      .map((row) => ({ user: row.user, keys: parseColumn(row.labels ?? ''), scopes: scopesOf(row) }));
    // The decisions are unknown, so the time is given only if the last call was allowed.
    return {
      ...toIdleAgent(namespace, agent, callers),
      lastAllowedMs: reason === '' ? lastMs : 0,
      hasEnded: true,
    };
  });
}

/** Adds the ended agents that are not running again. */
export function withEnded(
  running: readonly AgentActivity[],
  ended: readonly AgentActivity[],
): AgentActivity[] {
  const keys = new Set(running.map(({ namespace, agent }) => toNameKey(namespace, agent)));
  return [...running, ...ended.filter(({ namespace, agent }) => !keys.has(toNameKey(namespace, agent)))];
}
