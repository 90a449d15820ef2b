// Text in columns, for people. Names that callers made up stand in it, so every cell is made printable.

import { toPrintable } from '../../runtime/printable.ts';

/** Longest text of a cell. */
const MAX_CELL = 256;

/**
 * A table: its head, and how many of its first and last columns hold words (to the left); the others are numbers (to the
 * right).
 */
export type TableShape = {
  readonly head: readonly string[];
  readonly words: number;
  readonly lastWords?: number;
};

/** The lines of a table: head, rule and rows, without spaces at their ends. */
export function tableLines(
  { head, words, lastWords = 0 }: TableShape,
  written: readonly (readonly string[])[],
): string[] {
  const rows = written.map((row) => row.map((text) => toPrintable(text, MAX_CELL)));
  const widths = head.map((title, column) =>
    Math.max(title.length, ...rows.map((row) => row[column]?.length ?? 0)),
  );
  const line = (cells: readonly string[]): string =>
    cells
      .map((text, column) => {
        const width = widths[column] ?? 0;
        const isWord = column < words || column >= head.length - lastWords;
        return isWord ? text.padEnd(width) : text.padStart(width);
      })
      .join('  ')
      .trimEnd();
  return [head, widths.map((width) => '-'.repeat(width)), ...rows].map(line);
}
