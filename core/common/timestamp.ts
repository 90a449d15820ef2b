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
  const offset = at.offsetNanoseconds === 0 ? '' : at.offset.replace(/(?<=^.)0|:00$/g, '');
  return `${at.toPlainDate()} ${at.toPlainTime().toString({ smallestUnit: to })} UTC${offset}`;
}
