// A table of figures as plain text.

/** A title for the group of columns that starts at `fromColumn`. */
export type Group = { readonly title: string; readonly fromColumn: number };

/**
 * Renders the rows, header row first, below the group titles. The first column is aligned left, the others right. No
 * line ends in spaces.
 */
export function renderColumns(groups: readonly Group[], rows: readonly (readonly string[])[]): string {
  const widths = (rows[0] ?? []).map((_, i) => Math.max(...rows.map((row) => row[i]?.length ?? 0)));
  const startOf = (column: number): number =>
    widths.slice(0, column).reduce((total, width) => total + width + 2, 0);
  const titles = groups.reduce((line, { title, fromColumn }) => line.padEnd(startOf(fromColumn)) + title, '');
  const lines = rows.map((row) =>
    row
      .map((text, i) => (i === 0 ? text.padEnd(widths[i] ?? 0) : text.padStart(widths[i] ?? 0)))
      .join('  ')
      .trimEnd(),
  );
  return [...(groups.length === 0 ? [] : [titles]), ...lines].join('\n');
}
