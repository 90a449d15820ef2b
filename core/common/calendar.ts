// Calendar periods of budgets. A day has 23, 24 or 25 hours, and a week is an ISO week.
// In some zones a clock change skips midnight once a year. The period then begins with the first moment after it.

import { attempt } from './attempt.ts';
import { DAY_MS, HOUR_MS } from './time-units.ts';

/** The periods after which a budget resets. `Total` never resets. */
export const PERIODS = ['Hour', 'Day', 'Week', 'Month', 'Quarter', 'Year', 'Total'] as const;
export type PeriodName = (typeof PERIODS)[number];

/** A kind of period in an IANA time zone. */
export type Calendar = { readonly period: PeriodName; readonly timeZone: string };

/** Whether `periodAt` supports the time zone. */
export function isTimeZone(name: string): boolean {
  return attempt(() => startOf(Temporal.PlainDate.from('1970-01-01'), name)) !== undefined;
}

/** Describes the period in words, such as `per month` or `in total`. */
export function periodWords(period: PeriodName): string {
  return period === 'Total' ? 'in total' : `per ${period.toLowerCase()}`;
}

/** One period, in wall-clock milliseconds since 1970. The end is exclusive. A `Total` period has infinite bounds. */
export type Period = { readonly startMs: number; readonly endMs: number };

const ALWAYS: Period = { startMs: Number.NEGATIVE_INFINITY, endMs: Number.POSITIVE_INFINITY };

const YEAR_MS = 365.2425 * DAY_MS;
const MEAN_MS: Readonly<Record<Exclude<PeriodName, 'Total'>, number>> = {
  Hour: HOUR_MS,
  Day: DAY_MS,
  Week: 7 * DAY_MS,
  Month: YEAR_MS / 12,
  Quarter: YEAR_MS / 4,
  Year: YEAR_MS,
};

/** The lengths of the periods that consist of whole days. */
const LENGTHS = {
  Day: { days: 1 },
  Week: { weeks: 1 },
  Month: { months: 1 },
  Quarter: { months: 3 },
  Year: { months: 12 },
} as const;

/**
 * Caches the last two periods of each calendar, usually the current and the next one. A limit may have a budget for
 * each user, and all of them need the new period at midnight.
 */
const found = new WeakMap<Calendar, readonly Period[]>();

/**
 * Returns the period that contains this time: `startMs <= wallMs < endMs`.
 *
 * @throws RangeError if the time zone is unknown.
 */
export function periodAt(calendar: Calendar, wallMs: number): Period {
  const known = found.get(calendar) ?? [];
  const same = known.find(({ startMs, endMs }) => startMs <= wallMs && wallMs < endMs);
  if (same !== undefined) return same;
  const period = findPeriod(calendar, wallMs);
  found.set(calendar, [period, ...known.slice(0, 1)]);
  return period;
}

function findPeriod({ period, timeZone }: Calendar, wallMs: number): Period {
  if (period === 'Total') return ALWAYS;
  const moment = Temporal.Instant.fromEpochMilliseconds(Math.floor(wallMs)).toZonedDateTimeISO(timeZone);
  if (period === 'Hour') return hourAt(moment);
  const first = firstDayOf(period, moment.toPlainDate());
  return { startMs: startOf(first, timeZone), endMs: startOf(first.add(LENGTHS[period]), timeZone) };
}

/**
 * The period lengths reported to programs. Each is the usual length, except that a month, quarter or year uses its
 * maximum length. `Total` is 0.
 */
export const NOMINAL_SECONDS: Readonly<Record<PeriodName, number>> = {
  Hour: 3_600,
  Day: 86_400,
  Week: 604_800,
  Month: 2_678_400,
  Quarter: 7_948_800,
  Year: 31_622_400,
  Total: 0,
};

/** Counts the periods that have passed in full between the end of a period and `wallMs`. */
export function countElapsedPeriods(calendar: Calendar, endMs: number, wallMs: number): number {
  if (wallMs <= endMs || calendar.period === 'Total') return 0;
  // Short months and clock changes move a period's start by far less than a quarter of its mean length.
  return Math.max(
    0,
    Math.floor((periodAt(calendar, wallMs).startMs - endMs) / MEAN_MS[calendar.period] + 0.25),
  );
}

/**
 * Returns the local hour that contains this time. A UTC offset change of less than an hour does not start a new hour.
 */
function hourAt(moment: Temporal.ZonedDateTime): Period {
  const nowMs = moment.epochMilliseconds;
  const intoHourMs = (moment.minute * 60 + moment.second) * 1_000 + moment.millisecond;
  const startMs = nowMs - intoHourMs;
  return { startMs, endMs: startMs + HOUR_MS };
}

function firstDayOf(period: keyof typeof LENGTHS, day: Temporal.PlainDate): Temporal.PlainDate {
  if (period === 'Day') return day;
  if (period === 'Week') return day.subtract({ days: day.dayOfWeek - 1 });
  return day.with({ month: day.month - ((day.month - 1) % LENGTHS[period].months), day: 1 });
}

function startOf(day: Temporal.PlainDate, timeZone: string): number {
  return day.toZonedDateTime(timeZone).epochMilliseconds;
}
