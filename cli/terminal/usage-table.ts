// Renders the usage summary (who spent what) as a table.

import { MAX_ID_LENGTH, UNKNOWN } from '../../core/call/call.ts';
import { toDollars, type UsdFormat, usdColumn } from '../../core/call/dollars.ts';
import { type CacheAmounts, toCachedShare } from '../../core/history/cache-usage.ts';
import { markGuess, toGuessNote } from '../../core/prices/guess-words.ts';
import { toSubscriptionNote } from '../../core/prices/subscription-words.ts';
import { describeUnknown, markUnknown } from '../../core/prices/unknown-words.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { sumUsage, type UsageRow, type UsageSum } from '../../sidecar/observe/records/usage-totals.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { PLAIN } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';
import { fitsSideBySide, type TableShape, tableLines } from './table.ts';

type Column = {
  readonly title: string;
  textOf(row: UsageSum, format: UsdFormat): string;
  isShown?(total: UsageSum): boolean;
};

const NUMBERS: readonly Column[] = [
  { title: 'calls', textOf: (row) => String(row.admitted) },
  { title: 'held', textOf: (row) => String(row.held) },
  { title: 'denied', textOf: (row) => String(row.refused) },
  {
    title: 'would deny',
    textOf: (row) => String(row.wouldRefuse),
    isShown: (total) => total.wouldRefuse > 0,
  },
  { title: 'input tokens', textOf: (row) => markEstimate(row, String(row.inputTokens)) },
  {
    title: 'cached',
    textOf: toCachedShare,
    isShown: (total) => Boolean(total.cacheReadTokens || total.cacheLostMicros),
  },
  { title: 'output tokens', textOf: (row) => markEstimate(row, String(row.outputTokens)) },
  { title: 'USD', textOf: spendText },
];

const WORDS = ['agent', 'upstream', 'model or tool'];

/** The columns that a narrow table omits if they have only zeros. */
const OPTIONAL = ['held', 'denied'];

/** The width that a typical table needs for all of its columns. */
const MIN_WIDE_COLUMNS = 100;

type Grid = {
  /** The lines above the table. */
  readonly above?: readonly string[];
  readonly shape: TableShape;
  readonly cells: readonly (readonly string[])[];
};

/** Maximum number of models listed in a footnote. */
const MAX_NAMED = 3;

const TOTAL_NOTE =
  'The call total excludes tools marked "requested by model"; the other totals include them.';

function markEstimate({ estimatedCalls }: UsageSum, amount: string): string {
  return estimatedCalls ? `~${amount}` : amount;
}

/**
 * Formats the spend, prefixed with `~` if it includes an estimate or a guessed price. The zero cost of a free model is
 * always exact. See also `markUnknown`.
 */
export function spendText(sum: UsageSum, format: UsdFormat): string {
  const usd = format(sum.spendMicros);
  const isEstimate = sum.estimatedCalls && sum.spendMicros > 0;
  return markUnknown(isEstimate ? markEstimate(sum, usd) : markGuess(usd, sum.guessedMicros), sum);
}

function describeGuesses(rows: readonly UsageRow[], { guessedMicros }: UsageSum): string[] {
  if (!guessedMicros) return [];
  const models = rows.filter((row) => row.guessedMicros).map(({ subject }) => subject);
  return [toGuessNote(toDollars(guessedMicros), nameModels(models))];
}

/** Returns the footnotes for spend that is counted at list prices, which may not be what the provider charges. */
export function describeEquivalents(
  rows: readonly {
    readonly upstream?: string;
    readonly seller?: string | undefined;
    readonly spendMicros: number;
    readonly subscriptionMicros?: number | undefined;
  }[],
): string[] {
  return [...Map.groupBy(rows, (row) => row.seller ?? row.upstream ?? '')].flatMap(([name, own]) => {
    const { isSubscription, lacksPrices } =
      PROVIDERS.find((provider) => provider.name === name)?.catalog ?? {};
    const part = isSubscription || lacksPrices ? 'spendMicros' : 'subscriptionMicros';
    const micros = own.reduce((sum, row) => sum + (row[part] ?? 0), 0);
    if (micros === 0) return [];
    const amount = `${toDollars(micros)} at ${toPrintable(name, MAX_ID_LENGTH)}`;
    // Flyball cannot tell from the responses of these plans whether a call was billed as extra usage.
    if (isSubscription) return `${amount} is a list-price equivalent: your plan may cover those calls.`;
    return lacksPrices
      ? `${amount} is a list-price equivalent: its own prices are unknown.`
      : toSubscriptionNote(amount);
  });
}

/** Returns the footnote for the cost of repeated cache misses, if any. */
export function describeCacheLoss({ cacheLostMicros }: CacheAmounts): string[] {
  if (!cacheLostMicros) return [];
  return [
    `Repeated prompt cache misses cost about ${toDollars(cacheLostMicros)}: enable caching in the agent, and keep the start of its prompt unchanged.`,
  ];
}

/** The distinct names for a footnote, or their count if there are many. */
export function nameModels(models: readonly string[]): string {
  const names = [...new Set(models)];
  return names.length > MAX_NAMED
    ? `${names.length} models`
    : names.map((name) => toPrintable(name, MAX_ID_LENGTH)).join(', ');
}

function describeEstimates({ estimatedCalls }: UsageSum): string[] {
  if (!estimatedCalls) return [];
  const calls = estimatedCalls === 1 ? '1 call' : `${estimatedCalls} calls`;
  return [`~ includes an estimate for ${calls} without a full usage report.`];
}

/** Removes upstream failures from the denials, and drops the rows that count nothing else. */
function withoutFailures(rows: readonly UsageRow[]): UsageRow[] {
  return rows.flatMap(({ upstreamFailures = 0, ...row }) => {
    const refused = row.refused - upstreamFailures;
    return upstreamFailures > 0 && row.admitted + refused === 0 ? [] : [{ ...row, refused }];
  });
}

/** Renders the table and its footnotes. Ends with a line break. */
export function renderUsageTable(rows: readonly UsageRow[], style = PLAIN): string {
  if (withoutFailures(rows).length === 0) return 'No calls were made through flyball.\n';
  const { notes, ...full } = toUsageTable(rows);
  const usual = style.columns < MIN_WIDE_COLUMNS ? withNameAbove(full) : full;
  const narrow = withNameAbove(withNameAbove(full));
  const narrowest = withoutZeros(narrow);
  const fits = (grid: Grid): boolean => fitsSideBySide(grid.shape, grid.cells, style.columns);
  const { above = [], shape, cells } = [usual, narrow, narrowest].find(fits) ?? withJoinedNames(narrowest);
  const wrap = (line: string): string[] => wrapLine(line, style.columns);
  const lines = [...above.flatMap(wrap), ...tableLines(shape, cells, style), ...notes.flatMap(wrap)];
  return `${lines.join('\n')}\n`;
}

/** Replaces the first column with a line above the table, if every row has the same name in it. */
function withNameAbove(grid: Grid): Grid {
  const { above = [], shape, cells } = grid;
  const [title, ...head] = shape.head;
  const name = cells[0]?.[0] ?? '';
  // The last of several rows has the totals, whose label moves into the next column.
  if (cells.slice(0, -1).some(([first]) => first !== name)) return grid;
  return {
    above: [...above, `${title}: ${toPrintable(name, MAX_ID_LENGTH)}`],
    shape: { head, words: shape.words - 1 },
    cells: cells.map(([label = '', next, ...rest]) => [next || label, ...rest]),
  };
}

function withoutZeros({ shape, cells, ...rest }: Grid): Grid {
  const isKept = (_: string, at: number): boolean =>
    !OPTIONAL.includes(shape.head[at] ?? '') || cells.some((row) => row[at] !== '0');
  return {
    ...rest,
    shape: { ...shape, head: shape.head.filter(isKept) },
    cells: cells.map((row) => row.filter(isKept)),
  };
}

/** Joins the names into one column, where a long name gets its own line above its numbers. */
function withJoinedNames({ shape: { head, words }, cells, ...rest }: Grid): Grid {
  const join = (row: readonly string[]): string[] => [
    row.slice(0, words).filter(Boolean).join(', '),
    ...row.slice(words),
  ];
  return { ...rest, shape: { head: join(head), words: 1 }, cells: cells.map(join) };
}

function describeSubject({ subject, fromModel }: UsageRow): string {
  if (fromModel) return `${subject} (requested by model)`;
  return subject === UNKNOWN ? '(other calls)' : subject;
}

/** Returns a hint for each reason. A call that a Shadow policy would have denied also counts. */
function describeDenials(rows: readonly UsageRow[]): string[] {
  // Decision ids sort by time.
  const denials = rows.flatMap(({ lastRefusal }) => lastRefusal ?? []).sort((a, b) => (a.id < b.id ? -1 : 1));
  const latest = new Map(denials.map(({ reason, id }) => [reason, id]));
  return Array.from(latest, ([reason, id]) => `For the last ${reason}: flyball explain ${id}`);
}

/**
 * Builds the table's cells and footnotes. A totals row is added if there is more than one row. The columns for Shadow
 * denials and cached input are omitted if they are empty.
 */
export function toUsageTable(usage: readonly UsageRow[]): Grid & { readonly notes: readonly string[] } {
  const rows = withoutFailures(usage);
  const total = sumUsage(rows);
  const numbers = NUMBERS.filter(({ isShown }) => isShown?.(total) ?? true);
  const format = usdColumn([...rows, total].map(({ spendMicros }) => spendMicros));
  const numbersOf = (row: UsageSum): string[] => numbers.map(({ textOf }) => textOf(row, format));
  const cells = rows.map((row) => [row.agent, row.upstream, describeSubject(row), ...numbersOf(row)]);
  if (rows.length > 1) cells.push(['total', '', '', ...numbersOf(total)]);
  const head = [...WORDS, ...numbers.map(({ title }) => title)];
  const hasModelTools = rows.length > 1 && rows.some(({ fromModel }) => fromModel);
  const notes = [
    ...(hasModelTools ? [TOTAL_NOTE] : []),
    ...describeEstimates(total),
    ...describeGuesses(rows, total),
    ...describeUnknown(total),
    ...describeCacheLoss(total),
    ...describeEquivalents(rows),
    ...describeDenials(rows),
  ];
  return { shape: { head, words: WORDS.length }, cells, notes };
}
