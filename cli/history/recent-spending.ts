// Recent spending per agent and session, shown by `flyball usage` without flags.

import { dollarColumn, toDollars } from '../../core/call/dollars.ts';
import { toCachedShare } from '../../core/history/cache-usage.ts';
import type { UsageAmounts } from '../../core/history/hour-sum.ts';
import { SESSION_COLUMNS } from '../../core/history/session-details.ts';
import { type Now, parseSpan, spanAt } from '../../core/history/time-span.ts';
import type { HistoryRow, Span } from '../../core/history/usage-history.ts';
import { type ReportRow, toReport } from '../../core/history/usage-report.ts';
import { toGuessNote } from '../../core/prices/guess-words.ts';
import { describeUnknown, markSpend } from '../../core/prices/unknown-words.ts';
import type { OutputStyle } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';
import { tableLines } from '../terminal/table.ts';
import { describeCacheLoss, describeEquivalents } from '../terminal/usage-table.ts';
import type { HistorySource } from './history-source.ts';
import { toWordColumns } from './session-columns.ts';
import { totalOf } from './show-history.ts';

const MAX_AGENTS = 10;
const MAX_SESSIONS = 5;
const OUTSIDE_BUDGET =
  "Today's spending also counts calls outside the daily budget, such as those before it was set.";

/**
 * Tables of the agents that spent the most in the last seven days, and of the latest sessions; '' if there were no
 * calls. `budgeted` is the usage of a daily budget on the same screen, in micro-dollars. Propagates errors from the source.
 */
export async function describeRecentSpending(
  source: HistorySource,
  now: Now,
  style: OutputStyle,
  budgeted = Number.POSITIVE_INFINITY,
): Promise<string> {
  const { todayRows, weekRows } = await fetchWeek(source, now);
  if (weekRows.length === 0) return '';
  const today = toReport(todayRows, ['agent'], now.timeZone);
  const week = toReport(weekRows, ['agent'], now.timeZone);
  const [todayCell, weekCell] = [spendColumn(today), spendColumn(week)];
  const rows = week.slice(0, MAX_AGENTS).map(({ values: [agent = ''], amounts }) => {
    const own = today.filter(({ values }) => values[0] === agent);
    return [agent, todayCell(totalOf(own)), weekCell(amounts), toCachedShare(amounts)];
  });
  const total = totalOf(week);
  if (week.length > 1) rows.push(['total', todayCell(totalOf(today)), weekCell(total), toCachedShare(total)]);
  const { spendMicros } = totalOf(today);
  const isAboveBudget = spendMicros > budgeted && toDollars(spendMicros) !== toDollars(budgeted);
  const notes = [
    ...(isAboveBudget ? [OUTSIDE_BUDGET] : []),
    ...(week.length > MAX_AGENTS ? [`The total covers all ${week.length} agents.`] : []),
    ...(total.guessedMicros > 0 ? [toGuessNote(toDollars(total.guessedMicros))] : []),
    ...(total.shadowDenied > 0 ? [describeShadow(total.shadowDenied)] : []),
    ...describeUnknown(total),
    ...describeCacheLoss(total),
    ...describeEquivalents(weekRows),
  ];
  const table = tableLines(
    { head: ['agent', 'spent today', 'last 7 days', 'cached input'], words: 1 },
    rows,
    style,
  );
  const sessions = toSessionLines(weekRows, now, style);
  return `\n${[...table, ...notes.flatMap((note) => wrapLine(note, style.columns)), ...sessions].join('\n')}\n`;
}

/** The two queries do not overlap, so a call that is saved between them appears in every table or in none. */
async function fetchWeek(
  source: HistorySource,
  now: Now,
): Promise<Record<'todayRows' | 'weekRows', readonly HistoryRow[]>> {
  const by = [...SESSION_COLUMNS, 'upstream'] as const;
  const today = spanAt('day', now);
  const week = parseSpan('7d', now) as Span; // The cast is safe: the text is valid.
  const earlierRows = await source.query({ fromMs: week.fromMs, toMs: today.fromMs, by });
  const todayRows = await source.query({ fromMs: today.fromMs, toMs: today.toMs, by });
  return { todayRows, weekRows: [...earlierRows, ...todayRows] };
}

function toSessionLines(rows: readonly HistoryRow[], { timeZone }: Now, style: OutputStyle): string[] {
  const latest = toReport(rows, ['session'], timeZone)
    .filter(({ session }) => session?.lastMs && session.models.length > 0)
    .sort((a, b) => b.amounts.lastMs - a.amounts.lastMs)
    .slice(0, MAX_SESSIONS);
  if (latest.length === 0) return [];
  const { before } = toWordColumns(['session'], latest, timeZone);
  const toCell = spendColumn(latest);
  const cells = latest.map((row) => [...before.map(({ textOf }) => textOf(row)), toCell(row.amounts)]);
  return [
    '',
    'Latest sessions (for all: flyball usage --by session)',
    ...tableLines(
      { head: [...before.map(({ title }) => title), 'spent'], words: before.length },
      cells,
      style,
    ),
  ];
}

function spendColumn(rows: readonly ReportRow[]): (amounts: UsageAmounts) => string {
  const format = dollarColumn([totalOf(rows).spendMicros, ...rows.map(({ amounts }) => amounts.spendMicros)]);
  return (amounts) => markSpend(format(amounts.spendMicros), amounts);
}

function describeShadow(calls: number): string {
  return `Shadow mode would have denied ${calls === 1 ? '1 call' : `${calls} calls`}: see flyball usage --by reason,limit`;
}
