// Formats points in time for the terminal.

import { toZonedTime } from '../../core/common/timestamp.ts';
import { localTimeZone } from '../../lib/runtime/clock.ts';

/** Formats a time in this machine's time zone, such as `2026-12-31 15:00:07 UTC-8`. */
export function toLocalTime(wallMs: number): string {
  return toZonedTime(wallMs, localTimeZone(), 'second');
}
