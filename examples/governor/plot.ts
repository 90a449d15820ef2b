// One curve over the whole scenario, as SVG. Its colours are those of the page's classes.

import { type Books, secondsOf } from './books.ts';
import type { Curve } from './curves.ts';
import { END_MS, PHASES } from './scenario.ts';

const WIDTH = 520;
const HEIGHT = 170;
const LEFT = 46;
const RIGHT = WIDTH - 6;
const TOP = 22;
const BOTTOM = HEIGHT - 22;
const TICK_MS = 10_000;

const SECONDS = secondsOf({ fromMs: 0, toMs: END_MS });

/** The upper end of a scale that these runs share. */
export function topOf({ of, top }: Curve, runs: readonly Books[]): number {
  return Math.max(top, ...runs.flatMap((books) => SECONDS.map((second) => of(books, second))));
}

/** Renders a curve as SVG. `label` is the text for screen readers, and is inserted without escaping. */
export function renderPlot({ of, show, mark }: Curve, books: Books, top: number, label: string): string {
  const x = (atMs: number): number => Math.round(10 * (LEFT + ((RIGHT - LEFT) * atMs) / END_MS)) / 10;
  const y = (value: number): number => Math.round(10 * (BOTTOM - ((BOTTOM - TOP) * value) / top)) / 10;
  const phases = PHASES.map(
    ({ name, fromMs, toMs }, i) =>
      `<rect class="${i % 2 === 0 ? 'band' : 'gap'}" x="${x(fromMs)}" y="${TOP}" width="${(x(toMs) - x(fromMs)).toFixed(1)}" height="${BOTTOM - TOP}"/>` +
      `<text x="${x((fromMs + toMs) / 2)}" y="${TOP - 7}" text-anchor="middle">${name}</text>`,
  );
  const levels = [0, top / 2, top].map(
    (value) =>
      `<path class="grid" d="M${LEFT},${y(value)}H${RIGHT}"/><text x="${LEFT - 6}" y="${y(value) + 4}" text-anchor="end">${show(value)}</text>`,
  );
  const ticks = SECONDS.filter(({ fromMs }) => fromMs % TICK_MS === 0).map(
    ({ fromMs }) =>
      `<text x="${x(fromMs)}" y="${HEIGHT - 6}" text-anchor="middle">${fromMs / 1_000} s</text>`,
  );
  const marked =
    mark &&
    PHASES.flatMap((phase) => [phase.fromMs, phase.toMs].map((atMs) => `${x(atMs)},${y(mark.of(phase))}`));
  const points = SECONDS.map((second) => `${x(second.fromMs + 500)},${y(of(books, second))}`);
  return [
    `<svg viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" aria-label="${label}">`,
    ...[...phases, ...levels, ...ticks],
    ...(marked === undefined ? [] : [`<polyline class="mark" points="${marked.join(' ')}"/>`]),
    `<polyline class="curve" points="${points.join(' ')}"/></svg>`,
  ].join('\n');
}
