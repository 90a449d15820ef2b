// CSV by RFC 4180. Callers choose the names in it, so no cell is a formula to a spreadsheet, or a command to a terminal.

import { toPrintable } from '../../runtime/printable.ts';

/** More than the names of one row together. */
const MAX_CELL = 4_096;

/** Each row ends with CRLF. */
export function toCsv(rows: readonly (readonly string[])[]): string {
  return rows.map((row) => `${row.map(toCell).join(',')}\r\n`).join('');
}

function toCell(given: string): string {
  const text = toPrintable(given, MAX_CELL).replace(/^(?=\s*[=+\-@])/, "'");
  // Some spreadsheets split at semicolons.
  return /[",;]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
