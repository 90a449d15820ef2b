// Renders the windows of subscription plans as a table.

import { toDuration } from '../../core/common/duration.ts';
import {
  isStale,
  PLAN_NOTE,
  type PlanRow,
  toMovedText,
  toPlanName,
} from '../../core/subscriptions/plan-rows.ts';
import { toPercentText, toResetMinute } from '../../core/subscriptions/plan-window.ts';
import type { OutputStyle } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';
import { type TableShape, tableLines } from './table.ts';

type Column = readonly [title: string, textOf: (row: PlanRow) => string];

const RESET_FORMAT = {
  day: 'numeric',
  month: 'short',
  hour: '2-digit',
  minute: '2-digit',
  timeZoneName: 'short',
} as const;

/** Builds the table, without its empty columns. Times are in this machine's time zone. */
export function toPlanTable(
  plans: readonly PlanRow[],
  wallMs: number,
): TableShape & { readonly rows: string[][] } {
  const filled = (...columns: Column[]): Column[] =>
    columns.filter(([, textOf]) => plans.some((row) => textOf(row) !== ''));
  const words = filled(
    ['plan', (row) => toPlanName(row, plans)],
    ['window', ({ window }) => window],
    ['agent', ({ agent = '' }) => agent],
  );
  const numbers = filled(
    ['used', ({ usedPercent, resetsAtMs }) => (resetsAtMs > wallMs ? toPercentText(usedPercent) : 'reset')],
    ['during run', toMovedText],
    ['ceiling', ({ ceilingPercent }) => (ceilingPercent === undefined ? '' : toPercentText(ceilingPercent))],
  );
  const times = filled(
    ['resets', (row) => new Date(toResetMinute(row.resetsAtMs)).toLocaleString('en-GB', RESET_FORMAT)],
    ['updated', (row) => (isStale(row, wallMs) ? `${toDuration(wallMs - row.readAtMs)} ago` : '')],
  );
  const columns = [...words, ...numbers, ...times];
  return {
    head: columns.map(([title]) => title),
    words: words.length,
    lastWords: times.length,
    rows: plans.map((row) => columns.map(([, textOf]) => textOf(row))),
  };
}

/** Renders an empty line, the table and its footnote, or nothing if there are no plans. */
export function planLines(plans: readonly PlanRow[], style: OutputStyle, wallMs = Date.now()): string[] {
  if (plans.length === 0) return [];
  const table = toPlanTable(plans, wallMs);
  return ['', ...tableLines(table, table.rows, style), ...wrapLine(PLAN_NOTE, style.columns)];
}
