// Renders text tables. Cells may contain client-supplied names, so every cell is made printable.

import { toPrintable } from '../../runtime/printable.ts';

/** Longest text of a cell. */
const MAX_CELL = 256;

/**
 * The column heads of a table. The first `words` and the last `lastWords` columns hold text and are left-aligned. The
 * others hold numbers and are right-aligned.
 */
export type TableShape = {
  readonly head: readonly string[];
  readonly words: number;
  readonly lastWords?: number;
};

/** The lines of a table: head, rule and rows, without trailing spaces. */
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
