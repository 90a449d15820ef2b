// Redraws a page in place on the alternate screen. It uses the xterm sequences (ECMA-48 and DEC private modes), which
// all current terminals support.

import type { Terminal } from '../command/command.ts';

const ENTER = '\x1b[?1049h\x1b[?25l';
const LEAVE = '\x1b[?25h\x1b[?1049l';
const HOME = '\x1b[H';
const CLEAR_LINE = '\x1b[K';
const CLEAR_BELOW = '\x1b[J';

/** Draws whole pages. */
export type Screen = {
  /** Shows these lines, cut to the screen. */
  show(lines: readonly string[]): void;
  /** Restores the previous screen. */
  leave(): void;
};

/** Switches this terminal to its alternate screen. */
export function takeScreen({ out, size }: Pick<Terminal, 'out' | 'size'>): Screen {
  out(ENTER);
  return {
    show: (lines) => {
      const { columns, rows } = sizeOf(size());
      // A line break after the last line would scroll the screen.
      const shown = lines.slice(0, rows).map((line) => line.slice(0, columns) + CLEAR_LINE);
      out(HOME + shown.join('\r\n') + CLEAR_BELOW);
    },
    leave: () => out(LEAVE),
  };
}

/** A terminal that does not know its size reports 0. */
function sizeOf(size: ReturnType<Terminal['size']>): { readonly columns: number; readonly rows: number } {
  return size !== undefined && size.columns > 0 && size.rows > 0 ? size : { columns: 80, rows: 24 };
}
