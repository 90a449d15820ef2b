// The table of `usage --by reason,limit`: denials, long holds and Shadow results.

import { UNKNOWN } from '../../core/call/call.ts';
import { toDuration } from '../../core/common/duration.ts';
import { policyName, REASONS } from '../../core/denial/denial.ts';
import { REASON_RULES } from '../../core/denial/deny-class.ts';
import { CAUSE_COLUMNS, sumAmounts, type UsageAmounts } from '../../core/history/hour-sum.ts';
import { toLocalMinute } from '../../core/history/time-span.ts';
import type { ReportGroup, ReportRow } from '../../core/history/usage-report.ts';
import type { OutputStyle } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';
import { tableLines } from '../terminal/table.ts';
import type { UsageRequest } from './history-flags.ts';

/** A column is shown only if its total is above 0. */
const FIGURES = [
  { title: 'denied', amount: 'denied', format: String },
  { title: 'would deny', amount: 'shadowDenied', format: String },
  { title: 'long holds', amount: 'longHolds', format: String },
  { title: 'time held', amount: 'heldMs', format: toDuration },
] as const;

/** Whether a report with these groups is about causes rather than spending. */
export function isByCause(groups: readonly ReportGroup[]): boolean {
  return CAUSE_COLUMNS.some((name) => groups.includes(name));
}

/** Whether these amounts include a denial, a long hold or a Shadow result. */
export function hasCause(amounts: UsageAmounts): boolean {
  return countOf(amounts) > 0;
}

/** Sorts rows by their number of calls, most first. A report by time stays in order of time. */
export function sortByCount(rows: readonly ReportRow[], isByTime: boolean): readonly ReportRow[] {
  return isByTime ? rows : rows.toSorted((a, b) => countOf(b.amounts) - countOf(a.amounts));
}

/** Renders the first `maxRows` rows and the total of all, followed by the meaning of each reason. */
export function causeLines(
  rows: readonly ReportRow[],
  { groups, now }: UsageRequest,
  maxRows: number,
  style: OutputStyle,
): string[] {
  const total = sumAmounts(rows.map(({ amounts }) => amounts));
  const figures = FIGURES.filter(({ amount }) => total[amount] > 0);
  const toCells = (words: readonly string[], amounts: UsageAmounts): string[] => [
    ...words,
    ...figures.map(({ amount, format }) => format(amounts[amount])),
    ...[amounts.firstMs, amounts.lastMs].map((wallMs) => (wallMs ? toLocalMinute(wallMs, now.timeZone) : '')),
  ];
  const shown = rows.slice(0, maxRows);
  const cells = shown.map(({ values, amounts }) =>
    toCells(
      values.map((value, at) => toWord(groups[at], value)),
      amounts,
    ),
  );
  if (rows.length > 1)
    cells.push(
      toCells(
        groups.map((_, at) => (at === 0 ? 'total' : '')),
        total,
      ),
    );
  const head = [...groups, ...figures.map(({ title }) => title), 'first', 'last'];
  const named = new Set(shown.map(({ values }) => values[groups.indexOf('reason')]));
  const meanings = REASONS.filter((reason) => named.has(reason)).flatMap((reason) =>
    wrapLine(`${reason}: ${REASON_RULES[reason].meaning}`, style.columns),
  );
  return [
    ...tableLines({ head, words: groups.length, lastWords: 2 }, cells, style),
    ...(meanings.length > 0 ? ['', ...meanings] : []),
  ];
}

function countOf({ denied, shadowDenied, longHolds }: UsageAmounts): number {
  return denied + shadowDenied + longHolds;
}

function toWord(group: ReportGroup | undefined, value: string): string {
  if (group === 'reason') return value || UNKNOWN;
  return group === 'limit' ? policyName(value) || '-' : value;
}
