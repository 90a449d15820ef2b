// Writes CSV (RFC 4180). Names are client-supplied, so cells are escaped against spreadsheet formulas and terminal
// control sequences.

import { toPrintable } from '../../lib/runtime/printable.ts';

/** The maximum length of a cell. It is larger than all the names in a row combined. */
const MAX_CELL = 8_192;

/** Formats rows as CSV with CRLF line endings. */
export function toCsv(rows: readonly (readonly string[])[]): string {
  return rows.map((row) => `${row.map(toCell).join(',')}\r\n`).join('');
}

function toCell(given: string): string {
  const text = toPrintable(given, MAX_CELL).replace(/^(?=\s*[=+\-@])/, "'");
  // Also quote cells that contain a semicolon, because some spreadsheets treat it as a separator.
  return /[",;]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
