// Formats points in time for the terminal.

import { parseTimestamp, toZonedTime } from '../../core/common/timestamp.ts';
import { localTimeZone } from '../../lib/runtime/clock.ts';

/** A time as `toTimestamp` writes it. */
const TIMESTAMP = /\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ/g;

/** Formats a time in this machine's time zone, such as `2026-12-31 15:00:07 UTC-8`. */
export function toLocalTime(wallMs: number): string {
  return toZonedTime(wallMs, localTimeZone(), 'second');
}

/** Formats the time at which something ends. It rounds up like a denial, and omits the seconds of a whole minute. */
export function toLocalEnd(wallMs: number): string {
  const seconds = Math.ceil(wallMs / 1_000);
  return toZonedTime(1_000 * seconds, localTimeZone(), seconds % 60 === 0 ? 'minute' : 'second');
}

/** Converts the end times in a denial's cause, which are in UTC because logs and other machines get the same text. */
export function withLocalEnds(text: string): string {
  return text.replace(TIMESTAMP, (timestamp) => {
    const wallMs = parseTimestamp(timestamp);
    return wallMs === undefined ? timestamp : toLocalEnd(wallMs);
  });
}
