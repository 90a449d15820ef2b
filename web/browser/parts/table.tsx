import type { ComponentChildren } from 'preact';

/** `names` are CSS classes: `num` aligns right, and `mid` is hidden on a phone. */
export type Column<Row> = readonly [title: string, cell: (row: Row) => ComponentChildren, names?: string];

type TableProps<Row> = {
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  /** Returns a stable key for a row. Required if rows contain focusable elements. */
  readonly keyOf?: (row: Row) => string;
  /** Whether column headings are visible only to screen readers. */
  readonly isBare?: boolean;
};

/** A plain table whose first column contains the row headers. */
export function Table<Row>({ rows, columns, keyOf, isBare }: TableProps<Row>) {
  return (
    <table class={isBare ? 'bare' : undefined}>
      <thead>
        <tr>
          {columns.map(([title, , names]) => (
            <th key={title} scope="col" class={names}>
              <span class={isBare ? 'sr' : undefined}>{title}</span>
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row, at) => (
          <tr key={keyOf?.(row) ?? at}>
            {columns.map(([title, cell, names], column) =>
              column === 0 ? (
                <th key={title} scope="row" class={names}>
                  {cell(row)}
                </th>
              ) : (
                <td key={title} class={names}>
                  {cell(row)}
                </td>
              ),
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
