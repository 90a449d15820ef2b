// Draws both runs side by side in the terminal.

import { type Runs, secondsOf } from './books.ts';
import { CURVES } from './curves.ts';
import { PATIENCE_MS } from './scenario.ts';

const BARS = ' ▁▂▃▄▅▆▇█';
/** The number of seconds shown, chosen so that a line fits in 80 columns. */
const SHOWN_S = 21;
const NAME_CHARS = 17;
const VALUE_CHARS = 6;

/**
 * How far the display lags behind. A job is counted only when it ends, and the longest job waits and then streams for
 * three seconds.
 */
export const LAG_MS = PATIENCE_MS + 1_500;

/**
 * Draws the latest seconds whose data is nearly complete, as bars. Without a terminal, describes the latest such second
 * in words.
 */
export function drawPicture(
  { governed, without }: Runs,
  nowMs: number,
  isTerminal: boolean,
): readonly string[] {
  const seconds = secondsOf({ fromMs: 0, toMs: Math.max(0, nowMs - LAG_MS) }).slice(-SHOWN_S);
  const last = seconds.at(-1);
  if (last === undefined) return [];
  const second = `second ${last.toMs / 1_000}`;
  if (!isTerminal)
    return [
      second,
      ...CURVES.map(
        ({ name, of, show }) => `${name} ${show(of(governed, last))} (${show(of(without, last))})`,
      ),
    ];
  const rows = CURVES.map(({ name, of, show, top }) => {
    const halves = [governed, without].map((books) => {
      const bars = seconds.map(
        (span) => BARS[Math.ceil(Math.min(1, of(books, span) / top) * (BARS.length - 1))],
      );
      return `${bars.join('').padStart(SHOWN_S)} ${show(of(books, last)).padStart(VALUE_CHARS)}`;
    });
    return name.padEnd(NAME_CHARS) + halves.join('   ');
  });
  return [
    '',
    `${second.padEnd(NAME_CHARS)}${'with Flyball'.padEnd(SHOWN_S + VALUE_CHARS + 4)}without`,
    ...rows,
  ];
}
