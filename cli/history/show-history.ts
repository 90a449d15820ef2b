// Prints usage history as a table, JSON or CSV.

import { MAX_ID_LENGTH } from '../../core/call/call.ts';
import { toDollars, type UsdFormat, usdColumn } from '../../core/call/dollars.ts';
import { toUsd } from '../../core/call/usd.ts';
import { toTimestamp } from '../../core/common/timestamp.ts';
import { toCachedShare } from '../../core/history/cache-usage.ts';
import {
  CACHE_AMOUNTS,
  CAUSE_AMOUNTS,
  NO_AMOUNTS,
  OTHERS,
  sumAmounts,
  type UsageAmounts,
} from '../../core/history/hour-sum.ts';
import { type Now, spanAt } from '../../core/history/time-span.ts';
import type { HistoryQuery } from '../../core/history/usage-history.ts';
import { type ReportRow, toHistoryGroups, toReport } from '../../core/history/usage-report.ts';
import type { OpenJob } from '../../core/jobs/open-job.ts';
import { toGuessNote } from '../../core/prices/guess-words.ts';
import { describeUnknown, markSpend } from '../../core/prices/unknown-words.ts';
import { type PlanRow, toPlansField } from '../../core/subscriptions/plan-rows.ts';
import { localTimeZone } from '../../lib/runtime/clock.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { EXIT, type Terminal } from '../command/command.ts';
import { type OutputStyle, outStyle } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';
import { tableLines } from '../terminal/table.ts';
import { describeCacheLoss, describeEquivalents, nameModels } from '../terminal/usage-table.ts';
import { causeLines, hasCause, isByCause, sortByCount } from './cause-table.ts';
import { toCsv } from './csv.ts';
import { printFocus } from './focus.ts';
import type { UsageRequest } from './history-flags.ts';
import type { HistorySource } from './history-source.ts';
import { describeOpenJobs } from './open-jobs.ts';
import { toSessionFields, toWordColumns } from './session-columns.ts';

/** Column headings, keyed by the field names of JSON and CSV. */
const TITLES = {
  calls: 'calls',
  held: 'held',
  denied: 'denied',
  askedTools: 'tools requested by model',
  inputTokens: 'input tokens',
  outputTokens: 'output tokens',
  usd: 'USD',
} as const;

/** Maximum rows of a table. CSV has no maximum. */
const MAX_TABLE_ROWS = 1_000;

/** The current time and the time zone of this machine, which `TZ` sets. */
export function readNow(): Now {
  return { wallMs: Date.now(), timeZone: localTimeZone() };
}

/** Queries the history and prints it. Resolves to the exit code. Propagates errors from the source. */
export async function showHistory(
  source: HistorySource,
  request: UsageRequest,
  terminal: Terminal,
  where?: HistoryQuery['where'],
): Promise<number> {
  if (source.lacksProjects && request.groups.includes('project'))
    throw new Problem(
      'INVALID',
      'a control plane does not record projects, because folder names stay on each machine: group by agent, session or a label instead',
    );
  const { user } = request;
  const query = {
    ...request.span,
    by: toHistoryGroups(request.groups),
    where: user === undefined ? where : { ...where, user: [user] },
  };
  if (user !== undefined) await warnIfMerged(source, query, request, terminal);
  if (request.form === 'focus') await printFocus(source, query, request.now, terminal);
  else if (request.form !== 'table') terminal.out(await toExport(source, query, request, terminal));
  else await (isByCause(request.groups) ? showCauses : showSpending)(source, query, request, terminal);
  return EXIT.ok;
}

async function toExport(
  source: HistorySource,
  query: HistoryQuery,
  request: UsageRequest,
  terminal: Terminal,
): Promise<string> {
  const { form, groups, now } = request;
  const rows = toReport(await source.query(query), groups, now.timeZone);
  if (form === 'csv') return toUsageCsv(rows, request);
  return toJson(rows, await findOpenJobs(source, query, terminal), (await source.plans?.()) ?? [], request);
}

async function showSpending(
  source: HistorySource,
  query: HistoryQuery,
  request: UsageRequest,
  terminal: Terminal,
): Promise<void> {
  // Read the footnotes first, so that a call that is saved meanwhile cannot make them exceed the table's total.
  const byUpstream = await source.query({ ...query, by: ['upstream'] });
  const rows = toReport(await source.query(query), request.groups, request.now.timeZone);
  const [scope, style] = [describeScope(request), outStyle(terminal)];
  const notes = [...describeCacheLoss(totalOf(rows)), ...describeEquivalents(byUpstream)].flatMap((note) =>
    wrapLine(note, style.columns),
  );
  terminal.out(
    rows.length === 0
      ? toEmptyMessage('calls', source, scope)
      : [toTable(rows, request, scope, style), ...notes.map((line) => `${line}\n`)].join(''),
    'prose',
  );
  const jobs = await findOpenJobs(source, query, terminal);
  if (jobs.length > 0) terminal.out(describeOpenJobs(jobs, style));
}

async function showCauses(
  source: HistorySource,
  query: HistoryQuery,
  request: UsageRequest,
  terminal: Terminal,
): Promise<void> {
  const { groups, now } = request;
  const found = (await source.query(query)).filter(hasCause);
  const rows = sortByCount(toReport(found, groups, now.timeZone), query.by.includes('hourMs'));
  const scope = describeScope(request);
  const lines = [
    `Denials, long holds and Shadow results ${scope}`,
    '',
    ...causeLines(rows, request, MAX_TABLE_ROWS, outStyle(terminal)),
    ...describeOmitted(rows),
  ];
  const empty = toEmptyMessage('denials, long holds or Shadow results', source, scope);
  terminal.out(rows.length === 0 ? empty : `${lines.join('\n')}\n`, 'prose');
}

/** Warns if calls that the report would show have lost their user, because a short result would look complete. */
async function warnIfMerged(
  source: HistorySource,
  query: HistoryQuery,
  { groups }: UsageRequest,
  terminal: Terminal,
): Promise<void> {
  const merged = await source.query({ ...query, by: [], where: { ...query.where, user: [OTHERS] } });
  if (merged.some((row) => !isByCause(groups) || hasCause(row)))
    terminal.err(
      `flyball: warning: this report may be incomplete, because some users of this period were merged into ${OTHERS}\n`,
    );
}

/**
 * Finds the unfinished jobs that started before the end of the queried period. A failed lookup only prints a warning.
 */
function findOpenJobs(
  source: HistorySource,
  { toMs, where }: HistoryQuery,
  terminal: Terminal,
): Promise<OpenJob[]> {
  // The list of jobs has no users.
  if (where?.user !== undefined) return Promise.resolve([]);
  const isAsked = ({ startedMs, namespace }: OpenJob): boolean =>
    startedMs < toMs && (where?.namespace?.includes(namespace) ?? true);
  return source.openJobs().then(
    (jobs) => jobs.filter(isAsked),
    (error: unknown) => {
      terminal.err(`flyball: warning: failed to list open jobs: ${toProblem(error).message}\n`);
      return [];
    },
  );
}

/** Converts usage amounts to output fields. `usd` is an exact decimal string. */
function toFigures({
  calls,
  held,
  denied,
  askedTools,
  inputTokens,
  outputTokens,
  spendMicros,
}: UsageAmounts) {
  return { calls, held, denied, askedTools, inputTokens, outputTokens, usd: toUsd(spendMicros) };
}

function toUsageCsv(rows: readonly ReportRow[], { groups }: UsageRequest): string {
  const toFields = ({ amounts, session }: Omit<ReportRow, 'values'>) => ({
    ...toFigures(amounts),
    guessedUsd: toUsd(amounts.guessedMicros),
    subscriptionUsd: toUsd(amounts.subscriptionMicros),
    ...(groups.includes('session') && toSessionFields(session)),
    unpricedCalls: amounts.unpricedCalls,
    ...Object.fromEntries(CAUSE_AMOUNTS.map((name) => [name, amounts[name]])),
  });
  return toCsv([
    [...groups, ...Object.keys(toFields({ amounts: NO_AMOUNTS }))],
    ...rows.map((row) => [
      ...row.values,
      ...Object.values(toFields(row)).map((value) => String(value ?? '')),
    ]),
  ]);
}

function toNumberCells(amounts: UsageAmounts, format: UsdFormat): string[] {
  const { askedTools, inputTokens, outputTokens, usd: _, ...counts } = toFigures(amounts);
  return [
    ...Object.values(counts).map(String),
    ...[amounts.shadowDenied, askedTools, inputTokens].map(String),
    toCachedShare(amounts),
    String(amounts.cacheWriteTokens),
    String(outputTokens),
    markSpend(format(amounts.spendMicros), amounts),
  ];
}

/** The sum of all rows. */
export function totalOf(rows: readonly ReportRow[]): UsageAmounts {
  return sumAmounts(rows.map(({ amounts }) => amounts));
}

function toJson(
  rows: readonly ReportRow[],
  jobs: readonly OpenJob[],
  plans: readonly PlanRow[],
  { span, groups, now: { timeZone } }: UsageRequest,
): string {
  const toData = (amounts: UsageAmounts) => ({
    ...toFigures(amounts),
    spendMicros: amounts.spendMicros,
    guessedMicros: amounts.guessedMicros,
    subscriptionMicros: amounts.subscriptionMicros,
    ...Object.fromEntries(CACHE_AMOUNTS.map((name) => [name, amounts[name]])),
    cacheWriteTokens: amounts.cacheWriteTokens,
    unpricedCalls: amounts.unpricedCalls,
    ...Object.fromEntries(CAUSE_AMOUNTS.map((name) => [name, amounts[name]])),
  });
  const report = {
    from: toTimestamp(span.fromMs),
    to: toTimestamp(span.toMs),
    timeZone,
    by: groups,
    rows: rows.map(({ values, amounts, session }) => ({
      ...Object.fromEntries(groups.map((group, at) => [group, values[at]])),
      ...toData(amounts),
      ...(groups.includes('session') && toSessionFields(session)),
    })),
    total: toData(totalOf(rows)),
    ...toPlansField(plans),
    openJobs:
      jobs.length === 0
        ? undefined
        : jobs.map(({ startedMs, ...job }) => ({ ...job, started: toTimestamp(startedMs) })),
  };
  // JSON.stringify does not escape C1 control characters, and a terminal would interpret them.
  const text = JSON.stringify(report).replace(/\p{Cc}/gu, (c) => `\\u00${c.charCodeAt(0).toString(16)}`);
  return `${text}\n`;
}

function describeScope({ span, now, user }: UsageRequest): string {
  const isWholeDays = spanAt('day', { ...now, wallMs: span.fromMs }).fromMs === span.fromMs;
  const from = spanAt(isWholeDays ? 'day' : 'hour', { ...now, wallMs: span.fromMs }).label;
  const last = spanAt(isWholeDays ? 'day' : 'hour', { ...now, wallMs: span.toMs - 1 }).label;
  const whose = user === undefined ? '' : `for user ${toPrintable(user, MAX_ID_LENGTH)} `;
  return `${whose}from ${from} ${span.toMs > now.wallMs ? 'until now' : `through ${last}`} (${now.timeZone})`;
}

function toEmptyMessage(what: string, { name, elsewhere }: HistorySource, time: string): string {
  return `No ${what} recorded ${name} ${time}.\n${elsewhere === undefined ? '' : `${elsewhere}\n`}`;
}

function describeOmitted({ length }: readonly ReportRow[]): string[] {
  const more = length - MAX_TABLE_ROWS;
  return more > 0 ? [`The total includes ${more} more rows: use --csv to print all.`] : [];
}

/** Lists the models with a guessed price, if the rows are grouped by model. */
function modelsOf(rows: readonly ReportRow[], groups: UsageRequest['groups']): string {
  const at = groups.indexOf('model');
  if (at < 0) return 'the models marked in the --by model output';
  return nameModels(
    rows.filter(({ amounts }) => amounts.guessedMicros > 0).map(({ values }) => values[at] ?? ''),
  );
}

function toTable(
  rows: readonly ReportRow[],
  { groups, now }: UsageRequest,
  time: string,
  style: OutputStyle,
): string {
  const total = { values: [], amounts: totalOf(rows) };
  const { askedTools, inputTokens, outputTokens, usd, ...counts } = TITLES;
  const { before, after } = toWordColumns(groups, rows, now.timeZone);
  const words = [...before, ...after];
  const head = words
    .map(({ title }) => title)
    .toSpliced(
      before.length,
      0,
      ...Object.values(counts),
      'would deny',
      askedTools,
      inputTokens,
      'cached',
      'cache writes',
      outputTokens,
      usd,
    );
  const optional: Record<string, boolean> = {
    [TITLES.askedTools]: total.amounts.askedTools > 0,
    'would deny': total.amounts.shadowDenied > 0,
    'cache writes': groups.includes('session') && total.amounts.cacheWriteTokens > 0,
  };
  const isShown = (_: string, at: number): boolean => optional[head[at] ?? ''] ?? true;
  const shown = [...rows.slice(0, MAX_TABLE_ROWS), ...(rows.length > 1 ? [total] : [])];
  const format = usdColumn(shown.map(({ amounts }) => amounts.spendMicros));
  const toCells = (row: ReportRow): string[] =>
    words
      .map(({ textOf }, at) => (row === total && at === 0 ? 'total' : textOf(row)))
      .toSpliced(before.length, 0, ...toNumberCells(row.amounts, format));
  const lines = tableLines(
    { head: head.filter(isShown), words: before.length, lastWords: after.length },
    shown.map((row) => toCells(row).filter(isShown)),
    style,
  );
  const { guessedMicros } = total.amounts;
  const guess =
    guessedMicros > 0
      ? wrapLine(toGuessNote(toDollars(guessedMicros), modelsOf(rows, groups)), style.columns)
      : [];
  const unknown = describeUnknown(total.amounts).flatMap((line) => wrapLine(line, style.columns));
  return `${[`Usage ${time}`, '', ...lines, ...describeOmitted(rows), ...guess, ...unknown].join('\n')}\n`;
}
