// Renders a report as terminal text, or as Markdown for GitHub. Client-supplied text may appear only in `quoted`, in
// the text columns of a table, and in code.

import { toPrintable } from '../../lib/runtime/printable.ts';
import { PLAIN } from '../command/output-style.ts';
import { wrapLine } from '../command/wrap.ts';
import { type TableShape, tableLines } from '../terminal/table.ts';

export type ReportBlock =
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'list'; readonly title: string; readonly items: readonly string[] }
  | { readonly kind: 'code'; readonly lines: readonly string[] }
  | (TableShape & {
      readonly kind: 'table';
      readonly rows: readonly (readonly string[])[];
      readonly isOwnText?: true;
    });

export type PrintedReport = {
  /** The result in one sentence. */
  readonly headline: string;
  readonly blocks: readonly ReportBlock[];
  /** Where to find the rows omitted from a long table or list. Defaults to the JSON output of `simulate`. */
  readonly allRows?: string;
};

/** Maximum rows of a table and items of a list. With MAX_NAME, it keeps a report below 32,000 characters. */
const MAX_SHOWN = 25;
const MAX_NAME = 80;
const MAX_CODE_LINE = 1_000;

/** Formats a client-supplied name as a code span, in which Markdown renders no mention, link or HTML. */
export function quoted(name: string): string {
  // These characters would terminate the code span or table cell.
  return `\`${
    toPrintable(name, MAX_NAME)
      .replaceAll(/[`|\\]/g, '?')
      .trim() || '?'
  }\``;
}

export function toText({ headline, blocks, allRows }: PrintedReport, style = PLAIN): string {
  const wrap = (line: string): string[] => wrapLine(line, style.columns);
  const bullet = (item: string): string => `- ${wrapLine(item, style.columns, '  ').join('\n').slice(2)}`;
  const parts = blocks.map((block) => {
    if (block.kind === 'text') return wrap(block.text);
    if (block.kind === 'code') return codeLines(block.lines);
    if (block.kind === 'list')
      return [`${block.title}:`, ...shown(block.items, bullet), ...rest(block.items, allRows)];
    return [...tableLines(block, block.rows.slice(0, MAX_SHOWN), style), ...rest(block.rows, allRows)];
  });
  return toParagraphs([wrap(headline), ...parts]);
}

export function toMarkdown({ headline, blocks, allRows }: PrintedReport): string {
  const parts = blocks.flatMap((block) => {
    if (block.kind === 'text') return [[prose(block.text)]];
    if (block.kind === 'code') return [codeLines(block.lines)];
    if (block.kind === 'list')
      return [
        [`**${block.title}**`],
        shown(block.items, (item) => `- ${prose(item)}`),
        rest(block.items, allRows),
      ];
    const { head, words, lastWords = 0, rows, isOwnText } = block;
    const isText = (at: number): boolean => at < words || at >= head.length - lastWords;
    const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
    const cell = (text: string, at: number): string =>
      isText(at) && text !== '' && !isOwnText ? quoted(text) : prose(text);
    const rule = line(head.map((_, at) => (isText(at) ? '---' : '---:')));
    return [[line(head), rule, ...shown(rows, (row) => line(row.map(cell)))], rest(rows, allRows)];
  });
  return toParagraphs([[`### ${prose(headline)}`], ...parts]);
}

function shown<Item>(items: readonly Item[], write: (item: Item) => string): string[] {
  return items.slice(0, MAX_SHOWN).map(write);
}

/** Formats lines as an indented code block. Unlike a fenced block, it cannot be terminated by its content. */
function codeLines(lines: readonly string[]): string[] {
  return lines.map((line) => `    ${toPrintable(line, MAX_CODE_LINE)}`);
}

function rest({ length }: readonly unknown[], allRows = '`flyball simulate --json`'): string[] {
  return length > MAX_SHOWN
    ? [`And ${toCount(length - MAX_SHOWN)} more: see ${allRows} for the full list.`]
    : [];
}

/**
 * Escapes prose for GitHub, which renders text between two dollar signs as a formula and strikes out text between two
 * tildes.
 */
function prose(text: string): string {
  return text.replaceAll(/`[^`]*`|[$~]/g, (found) => (found.length === 1 ? `\\${found}` : found));
}

function toParagraphs(parts: readonly (readonly string[])[]): string {
  return parts
    .filter((lines) => lines.length > 0)
    .map((lines) => `${lines.join('\n')}\n`)
    .join('\n');
}

/** Formats a count, such as `12,345`. */
export function toCount(count: number): string {
  return count.toLocaleString('en-US');
}

/** Formats a count with its noun, such as `1 call` or `12,345 calls`. */
export function counted(count: number, noun: string): string {
  return `${toCount(count)} ${noun}${count === 1 ? '' : 's'}`;
}
