// Parses and labels the time spans of usage queries, such as `today` or `2026-Q4`, in one time zone.

import { attempt } from '../common/attempt.ts';
import { HOUR_MS } from '../common/time-units.ts';
import type { Span } from './usage-history.ts';

/** The time intervals by which sums can be grouped. Weeks begin on Monday. */
export const TIME_STEPS = ['hour', 'day', 'week', 'month', 'quarter', 'year'] as const;
export type TimeStep = (typeof TIME_STEPS)[number];

/** The reference time and time zone for relative spans such as `today`. */
export type Now = { readonly wallMs: number; readonly timeZone: string };

/**
 * A time span with a label. Labels sort in time order. Examples are `2026-12-26T14:00+01:00`, `2026-12-26`, `2026-12`,
 * `2026-Q4` and `2026`. A week is labeled with the date of its Monday.
 */
export type NamedSpan = Span & { readonly label: string };

const LENGTHS = {
  day: { days: 1 },
  week: { weeks: 1 },
  month: { months: 1 },
  quarter: { months: 3 },
  year: { years: 1 },
} as const;

/** The interval that contains this time. Hours are aligned to UTC, as in the history. */
export function spanAt(step: TimeStep, { wallMs, timeZone }: Now): NamedSpan {
  const zoned = (ms: number) => Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(timeZone);
  if (step !== 'hour') return spanOf(step, zoned(wallMs).toPlainDate(), timeZone);
  const fromMs = wallMs - (wallMs % HOUR_MS);
  const label = zoned(fromMs).toString({ smallestUnit: 'minute', timeZoneName: 'never' });
  return { fromMs, toMs: fromMs + HOUR_MS, label };
}

/** Formats a time such as `2026-12-01 14:50`. */
export function toLocalMinute(wallMs: number, timeZone: string): string {
  const zoned = Temporal.Instant.fromEpochMilliseconds(Math.floor(wallMs)).toZonedDateTimeISO(timeZone);
  return zoned.toPlainDateTime().toString({ smallestUnit: 'minute' }).replace('T', ' ');
}

function spanOf(step: keyof typeof LENGTHS, date: Temporal.PlainDate, timeZone: string): NamedSpan {
  const quarter = Math.ceil(date.month / 3);
  const first = {
    day: date,
    week: date.subtract({ days: date.dayOfWeek - 1 }),
    month: date.with({ day: 1 }),
    quarter: date.with({ day: 1, month: 3 * quarter - 2 }),
    year: date.with({ day: 1, month: 1 }),
  }[step];
  const day = first.toString();
  const labels = {
    day,
    week: day,
    month: day.slice(0, 7),
    quarter: `${first.year}-Q${quarter}`,
    year: `${first.year}`,
  };
  const startOf = (start: Temporal.PlainDate): number => start.toZonedDateTime(timeZone).epochMilliseconds;
  return { fromMs: startOf(first), toMs: startOf(first.add(LENGTHS[step])), label: labels[step] };
}

/** Examples of what `parseSpan` accepts. */
export const SPAN_HINT =
  '24h, 7d, today, yesterday, week, month, quarter, year, last-month, 2026-12-01, 2026-12, 2026-Q4 or 2026';

/**
 * Parses a time span, or returns undefined if it is invalid. `7d` means today and the previous six days. `24h` means
 * the current hour and the previous 23.
 */
export function parseSpan(text: string, now: Now): Span | undefined {
  const words = text
    .toLowerCase()
    .replace(/^today$/, 'day')
    .replace(/^yesterday$/, 'last-day');
  const [, count, unit] = /^([1-9]\d{0,3})([hd])$/.exec(words) ?? [];
  if (count !== undefined) return lastOnes(Number(count), unit === 'h' ? 'hour' : 'day', now);
  const step = TIME_STEPS.find((each) => words === each || words === `last-${each}`);
  if (step === undefined) return parseDated(words, now.timeZone);
  const running = spanAt(step, now);
  return words === step ? running : spanAt(step, { ...now, wallMs: running.fromMs - 1 });
}

function lastOnes(count: number, step: 'hour' | 'day', now: Now): Span {
  const { fromMs, toMs, label } = spanAt(step, now);
  if (step === 'hour') return { fromMs: fromMs - (count - 1) * HOUR_MS, toMs };
  const first = Temporal.PlainDate.from(label).subtract({ days: count - 1 });
  return { fromMs: spanOf('day', first, now.timeZone).fromMs, toMs };
}

function parseDated(text: string, timeZone: string): Span | undefined {
  const [, year, quarter, month, day] = /^(2\d{3})(?:-q([1-4])|-(\d\d)(?:-(\d\d))?)?$/.exec(text) ?? [];
  if (year === undefined) return undefined;
  const step = (day && 'day') || (month && 'month') || (quarter && 'quarter') || 'year';
  const fields = {
    year: Number(year),
    month: Number(month ?? 3 * Number(quarter ?? 1)),
    day: Number(day ?? 1),
  };
  return attempt(() => spanOf(step, Temporal.PlainDate.from(fields, { overflow: 'reject' }), timeZone));
}
