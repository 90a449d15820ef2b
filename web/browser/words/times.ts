// Formats human-readable times in the browser's time zone.

const format = (options: Intl.DateTimeFormatOptions): ((ms: number) => string) =>
  new Intl.DateTimeFormat('en-GB', options).format;

/** Date and time formatters. Example output: `14:50`, `14:50:07`, `December`, `31 December`, `Mon 14 Dec`. */
const minuteOf = format({ hour: '2-digit', minute: '2-digit' });
const secondOf = format({ hour: '2-digit', minute: '2-digit', second: '2-digit' });
export const monthOf = format({ month: 'long' });
export const dateOf = format({ day: 'numeric', month: 'long' });
export const weekdayOf = format({ weekday: 'short', day: 'numeric', month: 'short' });
const shortDateOf = format({ day: 'numeric', month: 'short' });

/** Returns the timestamp of the next local midnight. */
export function nextMidnight(nowMs: number): number {
  return new Date(nowMs).setHours(24, 0, 0, 0);
}

/**
 * Formats a time. A time today, up to and including the next midnight, is formatted as `14:50`. Any other time is
 * formatted as `16 Dec, 14:50`.
 */
export function clockTime(at: string, nowMs: number, to: 'minute' | 'second' = 'minute'): string {
  const ms = Date.parse(at);
  const time = to === 'minute' ? minuteOf(ms) : secondOf(ms);
  const isToday = ms >= new Date(nowMs).setHours(0, 0, 0, 0) && ms <= nextMidnight(nowMs);
  return isToday ? time : `${shortDateOf(ms)}, ${time}`;
}
