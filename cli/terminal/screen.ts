// Redraws a page in place on the alternate screen. It uses the xterm sequences (ECMA-48 and DEC private modes), which
// all current terminals support.

import { stripVTControlCharacters } from 'node:util';
import type { Terminal } from '../command/command.ts';
import { textWidth } from '../command/text-width.ts';
import { wrapLine } from '../command/wrap.ts';

const ENTER = '\x1b[?1049h\x1b[?25l';
const LEAVE = '\x1b[?25h\x1b[?1049l';
const HOME = '\x1b[H';
const CLEAR_LINE = '\x1b[K';
const CLEAR_BELOW = '\x1b[J';

/** A full-screen display. */
export type Screen = {
  /** Shows as many of these lines as fit the screen. Long ones are wrapped. */
  show(lines: readonly string[]): void;
  /** Restores the previous screen. */
  leave(): void;
};

/** Switches this terminal to its alternate screen. */
export function enterAlternateScreen({ out, size }: Pick<Terminal, 'out' | 'size'>): Screen {
  out(ENTER);
  return {
    show: (lines) => {
      const { columns, rows } = sizeOf(size());
      const shown = lines.flatMap((line) => drawLine(line, columns)).slice(0, rows);
      // A line break after the last row would scroll the screen.
      out(HOME + shown.join('\r\n') + (shown.length < rows ? `\r\n${CLEAR_BELOW}` : ''));
    },
    leave: () => out(LEAVE),
  };
}

/**
 * Renders a line. A full-width line gets no clear sequence, because the cursor stays on the last character and the
 * sequence would erase that character.
 */
function drawLine(line: string, columns: number): string[] {
  const text = stripVTControlCharacters(line);
  const parts = textWidth(text) > columns ? wrapLine(text, columns) : [line];
  return parts.map((part) =>
    textWidth(stripVTControlCharacters(part)) < columns ? part + CLEAR_LINE : part,
  );
}

/** Returns the terminal size or a default. A terminal of unknown size reports 0. */
function sizeOf(size: ReturnType<Terminal['size']>): { readonly columns: number; readonly rows: number } {
  return size !== undefined && size.columns > 0 && size.rows > 0 ? size : { columns: 80, rows: 24 };
}
