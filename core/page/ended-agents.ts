// The agents that only the usage history knows.

import { DAY_MS } from '../common/time-units.ts';
import { OTHERS } from '../history/hour-sum.ts';
import type { HistoryRow } from '../history/usage-history.ts';
import { type AgentActivity, MAX_CALLERS, toIdleAgent } from './agent-activity.ts';
import { toNameKey } from './viewer-context.ts';

/** How far back to query, and by what. This covers every agent in the spend table. A session ends with its process. */
export const PAST_CALLERS_MS = 32 * DAY_MS;
export const CALLER_COLUMNS = ['namespace', 'agent', 'user', 'policies'] as const;

/** Returns each agent of these rows with its latest callers. */
export function toEndedAgents(
  rows: readonly HistoryRow[],
  scopesOf: (row: HistoryRow) => readonly string[] | undefined,
): AgentActivity[] {
  const newestFirst = rows.filter(({ agent }) => agent !== OTHERS).sort((a, b) => b.lastMs - a.lastMs);
  const byAgent = Map.groupBy(newestFirst, ({ namespace = '', agent = '' }) => toNameKey(namespace, agent));
  return Array.from(byAgent.values(), (own) => {
    const [{ namespace = '', agent = '', lastMs = 0 } = {}] = own;
    const latest = own.filter((row) => row.lastMs >= lastMs - DAY_MS).slice(0, MAX_CALLERS);
    const callers = latest.map((row) => ({ user: row.user, scopes: scopesOf(row) }));
    return { ...toIdleAgent(namespace, agent, callers), hasEnded: true };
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
