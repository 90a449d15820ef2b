// A page that is drawn anew in place, on a screen that is given back as it was. The sequences are those of xterm
// (ECMA-48 and DEC private modes), which every terminal of today knows.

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
  /** Gives the screen back. */
  leave(): void;
};

/** Takes the screen of this terminal. */
export function takeScreen({ out, size }: Pick<Terminal, 'out' | 'size'>): Screen {
  out(ENTER);
  return {
    show: (lines) => {
      const { columns, rows } = sizeOf(size());
      // No break behind the last line: it would scroll.
      const shown = lines.slice(0, rows).map((line) => line.slice(0, columns) + CLEAR_LINE);
      out(HOME + shown.join('\r\n') + CLEAR_BELOW);
    },
    leave: () => out(LEAVE),
  };
}

/** Terminals that do not know their size say 0. */
function sizeOf(size: ReturnType<Terminal['size']>): { readonly columns: number; readonly rows: number } {
  return size !== undefined && size.columns > 0 && size.rows > 0 ? size : { columns: 80, rows: 24 };
}
