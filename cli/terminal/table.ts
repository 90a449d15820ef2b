// Renders text tables. Cells may contain client-supplied names, so every cell is made printable. A table that is too
// wide is rearranged, and no cell is truncated.

import { toPrintable } from '../../lib/runtime/printable.ts';
import { type OutputStyle, PLAIN } from '../command/output-style.ts';
import { paddingOf, textWidth } from '../command/text-width.ts';
import { fillLines, wrapLine } from '../command/wrap.ts';

const MAX_CELL = 256;

const GAP = '  ';

/** The minimum width of the first column when it shrinks to make room for other columns. */
const MIN_FIRST_WIDTH = 24;

/**
 * The column headers of a table. The first `words` and the last `lastWords` columns hold text and are left-aligned. The
 * others hold numbers and are right-aligned.
 */
export type TableShape = {
  readonly head: readonly string[];
  readonly words: number;
  readonly lastWords?: number;
};

type Column = {
  /** The column's index in a row. */
  readonly at: number;
  readonly title: string;
  readonly kind: 'word' | 'number' | 'lastWord';
  readonly width: number;
};

type Row = readonly string[];

/**
 * Renders the header, separator and rows, without trailing spaces. If the table is too wide, the headers are wrapped
 * first. If it is still too wide, columns are moved below their row as `title: value`, and a long first cell gets its
 * own line.
 */
export function tableLines(shape: TableShape, written: readonly Row[], style: OutputStyle = PLAIN): string[] {
  const rows = written.map((row) => row.map((text) => toPrintable(text, MAX_CELL)));
  const all = columnsOf(shape, rows);
  const grid = fitColumns(all, rows, style.columns);
  const below = all.filter(({ at }) => !grid.some((column) => column.at === at));
  const rule = gridLine(grid, ({ width }) => '-'.repeat(width));
  return [
    ...headLines(grid).map((line) => style.paint('bold', line)),
    style.paint('dim', rule),
    ...rows.flatMap((row) => [
      ...rowLines(grid, row, style.columns),
      ...linesBelow(below, row, style.columns),
    ]),
  ];
}

/** Whether `tableLines` keeps every column beside the others at this width. */
export function fitsSideBySide(shape: TableShape, rows: readonly Row[], columns: number): boolean {
  return fitColumns(columnsOf(shape, rows), rows, columns).length === shape.head.length;
}

function columnsOf({ head, words, lastWords = 0 }: TableShape, rows: readonly Row[]): Column[] {
  return head.map((title, at) => {
    const kind = at < words ? 'word' : at < head.length - lastWords ? 'number' : 'lastWord';
    return { at, title, kind, width: Math.max(textWidth(title), widestCell(rows, at)) };
  });
}

function widestCell(rows: readonly Row[], at: number): number {
  return rows.reduce((widest, row) => Math.max(widest, textWidth(row[at] ?? '')), 0);
}

/** Returns the columns that fit in the grid, with their widths. The first column is always included. */
function fitColumns(grid: readonly Column[], rows: readonly Row[], columns: number): readonly Column[] {
  if (widthOf(grid) <= columns) return grid;
  const narrow = grid.map((column) => {
    const titleWords = column.title.split(' ').map(textWidth);
    return { ...column, width: Math.max(...titleWords, widestCell(rows, column.at)) };
  });
  const [first, ...others] = narrow;
  if (first === undefined || widthOf(narrow) <= columns) return narrow;
  const room = columns - (widthOf(narrow) - first.width);
  const moved = nextToMove(others);
  if (moved === undefined || (room >= MIN_FIRST_WIDTH && moved.kind !== 'lastWord'))
    return [{ ...first, width: room }, ...others];
  const staying = grid.filter(({ at }) => at !== moved.at);
  return fitColumns(staying, rows, columns);
}

/**
 * Picks the next column to move out of the grid. Numeric columns move last, because alignment makes them easy to
 * compare.
 */
function nextToMove(columns: readonly Column[]): Column | undefined {
  const [widestWord] = columns.filter(({ kind }) => kind === 'word').toSorted((a, b) => b.width - a.width);
  return columns.findLast(({ kind }) => kind === 'lastWord') ?? widestWord ?? columns.at(-1);
}

function widthOf(grid: readonly Column[]): number {
  return grid.reduce((sum, { width }) => sum + GAP.length + width, -GAP.length);
}

function gridLine(grid: readonly Column[], textOf: (column: Column) => string): string {
  const cells = grid.map((column) => {
    const text = textOf(column);
    const padding = paddingOf(text, column.width);
    return column.kind === 'number' ? padding + text : text + padding;
  });
  return cells.join(GAP).trimEnd();
}

/** Renders the header lines, with titles bottom-aligned. */
function headLines(grid: readonly Column[]): string[] {
  const linesOf = ({ title, width }: Column): string[] => wrapLine(title, width);
  const height = Math.max(...grid.map((column) => linesOf(column).length));
  return Array.from({ length: height }, (_, line) =>
    gridLine(grid, (column) => linesOf(column).at(line - height) ?? ''),
  );
}

function rowLines(grid: readonly Column[], row: Row, columns: number): string[] {
  const [name = ''] = row;
  if (textWidth(name) <= (grid[0]?.width ?? 0)) return [gridLine(grid, ({ at }) => row[at] ?? '')];
  const others = gridLine(grid, ({ at }) => (at === 0 ? '' : (row[at] ?? '')));
  return [...wrapLine(name, columns), ...(others === '' ? [] : [others])];
}

function linesBelow(below: readonly Column[], row: Row, columns: number): string[] {
  // The trailing space plus the separator leaves a wider gap between items.
  const items = below.flatMap(({ at, title }) => (row[at] ? [`${title}: ${row[at]} `] : []));
  if (items.length === 0) return [];
  return fillLines(items, columns, GAP).flatMap((line) => wrapLine(line.trimStart(), columns, GAP));
}
