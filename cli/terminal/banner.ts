// The layout and escape sequences of a banner over a full-screen UI, and of the window title.

import { toPrintable } from '../../lib/runtime/printable.ts';
import { paddingOf, splitByWidth } from '../command/text-width.ts';
import { wrapLine } from '../command/wrap.ts';

const MAX_LENGTH = 1_024;
const MAX_ROWS = 4;

export const CLEAR_TITLE = '\x1b]2;\x07';

/** Splits a message into a few lines without control characters. */
export function toLines(text: string): string[] {
  return text
    .trim()
    .split('\n', MAX_ROWS)
    .map((line) => toPrintable(line.trim(), MAX_LENGTH));
}

/** Wraps a message, and truncates it with an ellipsis if it does not fit into a banner. */
export function toRows(lines: readonly string[], columns: number): string[] {
  return truncate(
    lines.flatMap((line) => wrapLine(line, columns)),
    MAX_ROWS,
    columns,
  );
}

/** Truncates each long line after two rows with an ellipsis, so that it cannot displace the lines below it. */
export function toPinnedRows(lines: readonly string[], columns: number): string[] {
  return lines.flatMap((line) => truncate(wrapLine(line, columns), 2, columns));
}

function truncate(rows: string[], maxRows: number, columns: number): string[] {
  if (rows.length <= maxRows) return rows;
  const rest = rows.slice(maxRows - 1).join(' ');
  const [start = ''] = splitByWidth(rest, columns - 1);
  return [...rows.slice(0, maxRows - 1), `${start}…`];
}

/**
 * Fills the top rows in reverse video, and erases the rest of an earlier banner of `earlierRows`. The cursor and its
 * attributes are saved and restored. A banner that scrolls away may remain in the terminal's scrollback.
 */
export function toBanner(rows: readonly string[], columns: number, earlierRows: number): string {
  const drawn = Array.from({ length: Math.max(rows.length, earlierRows) }, (_, at) => {
    const row = rows[at];
    return `\x1b[${at + 1};1H${row === undefined ? '\x1b[0m\x1b[K' : row + paddingOf(row, columns)}`;
  });
  return drawn.length === 0 ? '' : `\x1b7\x1b[0;7m${drawn.join('')}\x1b8`;
}

/**
 * Sets the window title, or restores the previous one if `title` is undefined. `isSet` says whether the last call set
 * one. A terminal without xterm's title stack gets an empty title back.
 */
export function toTitle(title: string | undefined, isSet: boolean): string {
  if (title === undefined) return isSet ? `${CLEAR_TITLE}\x1b[23;2t` : '';
  return `${isSet ? '' : '\x1b[22;2t'}\x1b]2;${title}\x07`;
}
