// Names the agents that have recently used the most of a shared budget. A budget does not record who spent it, so they
// come from the usage history.

import { isCustomPart } from '../call/custom-parts.ts';
import type { Unit } from '../call/unit.ts';
import { abbreviateList } from '../common/abbreviate-list.ts';
import { HOUR_MS } from '../common/time-units.ts';
import { toTimestamp } from '../common/timestamp.ts';
import { columnOf, valueIn } from '../history/custom-columns.ts';
import { NAME_COLUMNS, sumAmounts, type UsageAmounts } from '../history/hour-sum.ts';
import type { HistoryQuery, HistoryRow } from '../history/usage-history.ts';
import { describeAmount } from '../page/amount-words.ts';
import { matchesAny } from '../policy/value/glob.ts';
import type { KeyUsage } from './notice.ts';
import { hourOf } from './storm.ts';

const MAX_NAMED = 3;

/** How the history measures a unit. Agents are ranked by their requests for any other unit. */
const MEASURES: Readonly<Partial<Record<Unit, (amounts: UsageAmounts) => number>>> = {
  USD: ({ spendMicros }) => spendMicros,
  TotalTokens: ({ inputTokens, outputTokens }) => inputTokens + outputTokens,
  InputTokens: ({ inputTokens }) => inputTokens,
  OutputTokens: ({ outputTokens }) => outputTokens,
  ToolCalls: ({ calls, askedTools }) => calls + askedTools,
};

/** The query for `describeTopAgents`. It covers the previous and the current hour. */
export function toTopAgentsQuery({ key }: KeyUsage, wallMs: number): HistoryQuery {
  const named = NAME_COLUMNS.flatMap((part) => (key[part] === undefined ? [] : [[part, [key[part]]]]));
  const columns = new Set(Object.keys(key).filter(isCustomPart).map(columnOf));
  const fromMs = (hourOf(wallMs) - 1) * HOUR_MS;
  return {
    fromMs,
    toMs: fromMs + 2 * HOUR_MS,
    by: ['namespace', 'agent', ...columns],
    where: Object.fromEntries(named),
  };
}

/** Returns a sentence about the agents with the highest usage in the query's rows, or undefined if there is none. */
export function describeTopAgents(
  { rule, key }: KeyUsage,
  { fromMs }: HistoryQuery,
  rows: readonly HistoryRow[],
): string | undefined {
  const custom = Object.keys(key).filter(isCustomPart);
  const counted = rows.filter(
    (row) =>
      matchesAny(rule.match.agents, row.agent ?? '') &&
      custom.every((part) => valueIn(row[columnOf(part)] ?? '', part) === key[part]),
  );
  const measure = MEASURES[rule.unit];
  const byAgent = Map.groupBy(counted, ({ namespace, agent }) =>
    key.namespace === undefined ? `${namespace}/${agent}` : agent,
  );
  const names = [...byAgent]
    .map(([name, own]) => ({ name, units: measure?.(sumAmounts(own)) ?? sumAmounts(own).calls }))
    .filter(({ units }) => units > 0)
    .sort((a, b) => b.units - a.units)
    .map(({ name, units }) => `${name} (${describeAmount(measure ? rule.unit : 'Requests', units)})`);
  if (names.length === 0) return undefined;
  return `Agents with the highest usage since ${toTimestamp(fromMs)}: ${abbreviateList(names, MAX_NAMED)}.`;
}
