// The days that the web UI shows, on the viewer's calendar.

import type { Span } from '../history/usage-history.ts';
import type { ZonedMoment } from './viewer-context.ts';

export type Day = Span & { readonly isWeekend: boolean };

export type Days = {
  readonly month: Span;
  readonly today: Day;
  /** The 30 days before today, yesterday last. They include the start of the month. */
  readonly past: readonly Day[];
  /** The days from today to the end of the month. */
  readonly coming: readonly Day[];
};

/**
 * The displayed days in the viewer's time zone.
 *
 * @throws RangeError if the time zone is unknown.
 */
export function daysAt({ wallMs, timeZone }: ZonedMoment): Days {
  const date = Temporal.Instant.fromEpochMilliseconds(wallMs).toZonedDateTimeISO(timeZone).toPlainDate();
  const startOf = (days: number): number => date.add({ days }).toZonedDateTime(timeZone).epochMilliseconds;
  const dayAt = (days: number): Day => ({
    fromMs: startOf(days),
    toMs: startOf(days + 1),
    isWeekend: date.add({ days }).dayOfWeek > 5,
  });
  const left = date.daysInMonth - date.day + 1;
  return {
    month: { fromMs: startOf(1 - date.day), toMs: startOf(left) },
    today: dayAt(0),
    past: Array.from({ length: 30 }, (_, at) => dayAt(at - 30)),
    coming: Array.from({ length: left }, (_, at) => dayAt(at)),
  };
}
