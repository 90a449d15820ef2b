// Renders the figures as Markdown that is also readable in a terminal, and puts them into bench/results.md.

import { judge, type Yardstick } from './judge.ts';
import type { Books } from './play.ts';
import type { Figures, Trial } from './trial.ts';

type Row = readonly string[];

const BEGIN = '<!-- written by make proof WRITE=1 -->\n';
const END = '<!-- end of what make proof writes -->';

/** Renders overspend, usable share, latency, memory, versions, and the gateways that did not run. */
export function renderTables(trials: readonly Trial[], yardstick: Yardstick): string {
  const measured = trials.filter((trial) => trial.kind === 'measured');
  const head = ['gateway', ...yardstick.scenarios.map(({ name }) => name)];
  const byScenario = (cell: (books: Books, yardstick: Yardstick) => string): string =>
    renderTable(
      head,
      measured.map(({ gateway, books }) => [gateway.name, ...books.map((one) => cell(one, yardstick))]),
    );
  const budget = yardstick.budgetTokens.toLocaleString('en');
  const notes = trials.map(
    (trial) =>
      `- ${trial.gateway.name}: ${oneLine(trial.kind === 'measured' ? trial.versions : `**not run**: ${trial.reason}`)}`,
  );
  return [
    `**Over-spend** in mean calls of ${yardstick.meanCallTokens} tokens, and as a share of the budget of ${budget} tokens:`,
    byScenario(overSpend),
    '**Usable share** of the budget:',
    byScenario(usable),
    '**Added latency** and **memory**:',
    renderTable(
      ['gateway', 'median', 'p95', 'one instance', 'all programs'],
      measured.map((trial) => [trial.gateway.name, ...costs(trial)]),
    ),
    notes.join('\n'),
  ].join('\n\n');
}

/**
 * Replaces the figures of the last run in the page with `text`.
 *
 * @throws If the page has no section for them.
 */
export function withFigures(page: string, text: string): string {
  const [begin, end] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (begin < 0 || end < begin) throw new Error(`the page lacks the lines ${BEGIN.trim()} and ${END}`);
  return `${page.slice(0, begin)}${BEGIN}\n${text}\n\n${page.slice(end)}`;
}

/** Formats the overspend, rounded up so that 0 appears only if the budget was not exceeded. */
function overSpend(books: Books, yardstick: Yardstick): string {
  const { overTokens, overCalls } = judge(books, yardstick);
  if (overTokens === 0) return '0';
  const calls = Math.ceil(10 * overCalls) / 10;
  const percent = Math.ceil((1_000 * overTokens) / yardstick.budgetTokens) / 10;
  return `${books.isUnfinished ? 'over ' : ''}${calls.toFixed(1)} (${percent.toFixed(1)} %)`;
}

function usable(books: Books, yardstick: Yardstick): string {
  return `${(Math.floor(1_000 * judge(books, yardstick).usableShare) / 10).toFixed(1)} %`;
}

function costs({ latency, memory }: Figures): Row {
  return [
    ...[latency.medianMs, latency.p95Ms].map((ms) => `${ms.toFixed(1)} ms`),
    ...[memory.instanceBytes, memory.allBytes].map((bytes) => `${Math.round(bytes / 2 ** 20)} MiB`),
  ];
}

function renderTable(head: Row, rows: readonly Row[]): string {
  const widths = head.map((_, column) => Math.max(...[head, ...rows].map((row) => row[column]?.length ?? 0)));
  const pad = (cell: string, column: number): string =>
    column === 0 ? cell.padEnd(widths[0] ?? 0) : cell.padStart(widths[column] ?? 0);
  const rule = widths.map((width, column) => (column === 0 ? '-' : ':').padStart(width, '-'));
  return [head, rule, ...rows].map((row) => `| ${row.map(pad).join(' | ')} |`).join('\n');
}

/** Flattens program output, which may contain line breaks and terminal control codes. */
function oneLine(text: string): string {
  return text.replaceAll(/[\s\p{Cc}]+/gu, ' ');
}
