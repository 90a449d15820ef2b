// Chart of the month's cumulative daily spend, with the forecast band and the budget.

import { DAY_MS } from '../../../core/common/time-units.ts';
import type { Forecast } from '../../../core/page/page-api.ts';
import { nowMs } from '../data/clock.ts';
import { aboutUsd, plainUsd } from '../words/amounts.ts';
import { daysIn, endOf, type Month, nameOf } from '../words/month.ts';
import { useWidth } from './width.ts';

const [HEIGHT, TOP, BASE] = [190, 22, 168];
/** The line height and letter width of a label, in pixels. */
const [LINE, LETTER] = [14, 8];

type Point = readonly [day: number, micros: number];
type Label = { readonly micros: number; readonly text: string; readonly class: string };
type ChartProps = {
  readonly month: Month;
  readonly forecast: Forecast;
  /** Called with the index of the day under the pointer, or -1. */
  readonly onPoint: (day: number) => void;
};

/** The cumulative cost up to each day. */
export function sumsOf(days: readonly number[]): number[] {
  let sum = 0;
  return days.map((spent) => (sum += spent));
}

export function MonthChart({ month, forecast, onPoint }: ChartProps) {
  const [ref, width] = useWidth();
  const { budget, days } = month;
  const labels = labelsOf(month, forecast);
  const right = width - 8 - LETTER * Math.max(...labels.map(({ text }) => text.length));
  const x = (day: number): number => (right * day) / daysIn(month);
  const y = (micros: number): number => BASE - ((BASE - TOP) * micros) / (labels[0]?.micros || 1);
  const line = (points: readonly Point[]): string =>
    points.map(([day, sum]) => `${x(day)},${y(sum)}`).join(' ');
  const now: Point = [dayNow(month), month.spent];
  const past = sumsOf(days.slice(0, -1)).map((sum, day): Point => [day + 1, sum]);
  const ahead = (curve: readonly number[]): Point[] => [
    now,
    ...curve.map((sum, at): Point => [days.length + at, sum]),
  ];
  let lowest = 0;
  return (
    <svg
      ref={ref}
      class="chart"
      height={HEIGHT}
      role="img"
      aria-label={`Spend in ${nameOf(month)} and its forecast. The figures are under Day by day.`}
      onPointerMove={({ offsetX }) => onPoint(Math.floor(offsetX / x(1)))}
      onPointerLeave={() => onPoint(-1)}
    >
      <line class="axis" x2={right} y1={BASE} y2={BASE} />
      {[1, 7, 14, 21, daysIn(month)].map((day) => (
        <text key={day} x={x(day - 0.5)} y={HEIGHT - 5} text-anchor="middle">
          {day}
        </text>
      ))}
      <polygon class="band" points={line([...ahead(forecast.high), ...ahead(forecast.low).reverse()])} />
      <polyline class="expected" points={line(ahead(forecast.mid))} />
      {budget !== null && <line class="budget" x2={right} y1={y(budget)} y2={y(budget)} />}
      {budget !== null && <text y={y(budget) - 6}>Budget</text>}
      <polyline class="spent" points={line([[0, 0], ...past, now])} />
      <circle cx={x(now[0])} cy={y(now[1])} r="3.5" />
      {labels.map((label) => {
        lowest = Math.max(y(label.micros) + 4, lowest + LINE);
        return (
          <text key={label.class + label.text} class={label.class} x={right + 8} y={lowest}>
            {label.text}
          </text>
        );
      })}
    </svg>
  );
}

/** The fractional number of days since the start of the month, clamped to today. */
function dayNow({ from, days }: Month): number {
  return Math.min(days.length, Math.max(days.length - 1, (nowMs.peek() - Date.parse(from)) / DAY_MS));
}

/** Returns the labels for the budget and for both ends of the forecast band, highest first. */
function labelsOf({ budget }: Month, { low, high }: Forecast): Label[] {
  const ends = new Map([low, high].map((curve) => [aboutUsd(endOf(curve)), endOf(curve)]));
  const labels = [...ends].map(([text, micros]) => ({ micros, text, class: 'strong' }));
  if (budget !== null) labels.push({ micros: budget, text: plainUsd(budget), class: '' });
  return labels.sort((a, b) => b.micros - a.micros);
}
