// Determines the width and colours of an output stream. Piped output is unwrapped and uncoloured unless an environment
// variable overrides this.

import { styleText } from 'node:util';
import type { Terminal } from './command.ts';

type TextFormat = 'bold' | 'dim' | 'cyan' | 'green' | 'yellow' | 'red';

/** How text is laid out for one stream. */
export type OutputStyle = {
  /**
   * The maximum table width. It is infinite for a pipe, because the reading program expects one line per row. A row
   * with double-width characters, such as a Chinese or Japanese name, can exceed it.
   */
  readonly columns: number;
  /** Applies a colour or style. Use only on Flyball's own text, never on user- or client-supplied text. */
  paint(format: TextFormat, text: string): string;
};

/** The style of a pipe or a file. */
export const PLAIN: OutputStyle = { columns: Number.POSITIVE_INFINITY, paint: (_, text) => text };

/** The width of help output, and the fallback when the terminal size is unknown. */
export const USUAL_COLUMNS = 80;

/** The minimum width at which a table is readable. */
const MIN_COLUMNS = 20;

/** The style of standard output, at the terminal's current size. */
export function outStyle({ env, size }: Pick<Terminal, 'env' | 'size'>): OutputStyle {
  return styleOf(env, size()?.columns);
}

/** The style of standard error. */
export function errStyle({ env, errColumns }: Pick<Terminal, 'env' | 'errColumns'>): OutputStyle {
  return styleOf(env, errColumns?.());
}

/** Returns the style of a stream. `screenColumns` is undefined unless the stream is a terminal. */
function styleOf(env: NodeJS.ProcessEnv, screenColumns: number | undefined): OutputStyle {
  const isScreen = screenColumns !== undefined;
  const requested = /^\d+$/.test(env.COLUMNS ?? '') ? Number(env.COLUMNS) : 0;
  const columns = screenColumns || requested || (isScreen ? USUAL_COLUMNS : PLAIN.columns);
  return { columns: Math.max(columns, MIN_COLUMNS), paint: hasColor(env, isScreen) ? paint : PLAIN.paint };
}

/** An empty variable counts as unset, as no-color.org and force-color.org define it. */
function hasColor({ NO_COLOR, FORCE_COLOR, TERM }: NodeJS.ProcessEnv, isScreen: boolean): boolean {
  if (NO_COLOR) return false;
  if (FORCE_COLOR) return FORCE_COLOR !== '0' && FORCE_COLOR !== 'false';
  return isScreen && Boolean(TERM) && TERM !== 'dumb';
}

function paint(format: TextFormat, text: string): string {
  return styleText(format, text, { validateStream: false });
}
