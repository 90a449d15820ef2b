// Renders the usage summary (who spent what) as a table.

import { MAX_ID_LENGTH } from '../../core/call/call.ts';
import { toDollars, type UsdFormat, usdColumn } from '../../core/call/dollars.ts';
import { type CacheAmounts, toCachedShare } from '../../core/history/cache-usage.ts';
import { markGuess, toGuessNote } from '../../core/prices/guess-words.ts';
import { toSubscriptionNote } from '../../core/prices/subscription-words.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { sumUsage, type UsageRow, type UsageSum } from '../../sidecar/observe/records/usage-totals.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import { type OutputStyle, PLAIN } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';
import { type TableShape, tableLines } from './table.ts';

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
/** The columns that describe the last denied call. A call that a Shadow policy would have denied also counts. */
const LAST_WORDS = ['last reason', 'flyball explain'];

/** The width that a typical table needs for all of its columns, except those of the last denial. */
const MIN_WIDE_COLUMNS = 100;

/** Maximum number of models listed in a footnote. */
const MAX_NAMED = 3;

const TOTAL_NOTE =
  'The call total excludes tools marked "requested by model"; the other totals include them.';

function markEstimate({ estimatedCalls }: UsageSum, amount: string): string {
  return estimatedCalls ? `~${amount}` : amount;
}

/**
 * Formats the spend, prefixed with `~` if it includes an estimate or a guessed price. The zero cost of a free model is
 * always exact.
 */
export function spendText(sum: UsageSum, format: UsdFormat): string {
  const usd = format(sum.spendMicros);
  return sum.estimatedCalls && sum.spendMicros > 0
    ? markEstimate(sum, usd)
    : markGuess(usd, sum.guessedMicros);
}

function describeGuesses(rows: readonly UsageRow[], { guessedMicros }: UsageSum): string[] {
  if (!guessedMicros) return [];
  const models = rows.filter((row) => row.guessedMicros).map(({ subject }) => subject);
  return [toGuessNote(toDollars(guessedMicros), nameModels(models))];
}

/** Returns the footnotes for spend that is counted at list prices, which the provider does not charge. */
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
    // Earlier versions did not mark calls, so the provider's name decides too.
    const part = isSubscription || lacksPrices ? 'spendMicros' : 'subscriptionMicros';
    const micros = own.reduce((sum, row) => sum + (row[part] ?? 0), 0);
    if (micros === 0) return [];
    const amount = `${toDollars(micros)} at ${toPrintable(name, MAX_ID_LENGTH)}`;
    return lacksPrices && !isSubscription
      ? `${amount} is a list-price equivalent: its own prices are unknown.`
      : toSubscriptionNote(amount);
  });
}

/** Returns the footnote for the cost of repeated cache misses, if any. */
export function describeCacheLoss({ cacheLostMicros }: CacheAmounts): string[] {
  if (!cacheLostMicros) return [];
  return [
    `Repeated prompt cache misses cost about ${toDollars(cacheLostMicros)}: see docs/guides/usage-and-web-ui.md#the-prompt-cache`,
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
  return [
    `~ includes an estimate for ${calls} without a full usage report: see docs/guides/usage-and-web-ui.md#estimates`,
  ];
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
  const { shape, cells, notes } = toUsageTable(rows);
  const agents = new Set(withoutFailures(rows).map(({ agent }) => agent));
  const isCompact = agents.size === 1 && style.columns < MIN_WIDE_COLUMNS;
  const lines = [
    ...(isCompact ? compactLines(shape, cells, style) : tableLines(shape, cells, style)),
    ...notes.flatMap((note) => wrapLine(note, style.columns)),
  ];
  return `${lines.join('\n')}\n`;
}

/** Renders the table of a single agent with its name above, which leaves room for the model beside the numbers. */
function compactLines(
  shape: TableShape,
  cells: readonly (readonly string[])[],
  style: OutputStyle,
): string[] {
  const agent = toPrintable(cells[0]?.[0] ?? '', MAX_ID_LENGTH);
  // The totals row has its label in the first column, and no upstream.
  const rows = cells.map(([label = '', upstream, ...rest]) => [upstream || label, ...rest]);
  return [
    ...wrapLine(`agent: ${agent}`, style.columns),
    ...tableLines({ ...shape, head: shape.head.slice(1), words: shape.words - 1 }, rows, style),
  ];
}

/**
 * Builds the table's cells and footnotes. A totals row is added if there is more than one row. The columns for Shadow
 * denials, cached input and the last denial are omitted if they are empty.
 */
export function toUsageTable(usage: readonly UsageRow[]): {
  readonly shape: TableShape;
  readonly cells: readonly (readonly string[])[];
  readonly notes: readonly string[];
} {
  const rows = withoutFailures(usage);
  const total = sumUsage(rows);
  const hasDenial = rows.some(({ lastRefusal }) => lastRefusal !== undefined);
  const numbers = NUMBERS.filter(({ isShown }) => isShown?.(total) ?? true);
  const lastWords = hasDenial ? LAST_WORDS : [];
  const format = usdColumn([...rows, total].map(({ spendMicros }) => spendMicros));
  const numbersOf = (row: UsageSum): string[] => numbers.map(({ textOf }) => textOf(row, format));
  const cells = rows.map((row) => [
    ...[row.agent, row.upstream, row.fromModel ? `${row.subject} (requested by model)` : row.subject],
    ...numbersOf(row),
    ...(hasDenial ? [row.lastRefusal?.reason ?? '', row.lastRefusal?.id ?? ''] : []),
  ]);
  if (rows.length > 1) cells.push(['total', '', '', ...numbersOf(total), ...lastWords.map(() => '')]);
  const head = [...WORDS, ...numbers.map(({ title }) => title), ...lastWords];
  const hasModelTools = rows.length > 1 && rows.some(({ fromModel }) => fromModel);
  const notes = [
    ...(hasModelTools ? [TOTAL_NOTE] : []),
    ...describeEstimates(total),
    ...describeGuesses(rows, total),
    ...describeCacheLoss(total),
    ...describeEquivalents(rows),
  ];
  return { shape: { head, words: WORDS.length, lastWords: lastWords.length }, cells, notes };
}
