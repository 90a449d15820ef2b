// Wall-clock times in RFC 3339.

import { attempt } from './attempt.ts';

/** RFC 3339 in UTC, rounded up to a whole second. */
export function toTimestamp(wallMs: number): string {
  return Temporal.Instant.fromEpochMilliseconds(Math.ceil(wallMs / 1_000) * 1_000).toString();
}

/** Parses an RFC 3339 timestamp into epoch milliseconds. Returns undefined if it is invalid. */
export function parseTimestamp(text: unknown): number | undefined {
  if (typeof text !== 'string') return undefined;
  return attempt(() => Temporal.Instant.from(text).epochMilliseconds);
}

/**
 * Formats a time for people, such as `2026-12-31 15:00 UTC-8`. It has the date and the offset, so it stays true in a log
 * and on another machine.
 */
export function toZonedTime(wallMs: number, timeZone: string, to: 'minute' | 'second' = 'minute'): string {
  const at = Temporal.Instant.fromEpochMilliseconds(Math.floor(wallMs)).toZonedDateTimeISO(timeZone);
  return `${at.toPlainDate()} ${at.toPlainTime().toString({ smallestUnit: to })} ${toUtcOffset(wallMs, timeZone)}`;
}

/** Formats the offset of a time zone at that time, such as `UTC`, `UTC-8` or `UTC+5:30`. */
export function toUtcOffset(wallMs: number, timeZone: string): string {
  const { offset } = Temporal.Instant.fromEpochMilliseconds(Math.floor(wallMs)).toZonedDateTimeISO(timeZone);
  return offset === '+00:00' ? 'UTC' : `UTC${offset.replace(/(?<=^.)0|:00$/g, '')}`;
}
