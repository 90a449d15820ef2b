// When the days and months of the usage history become final. A day is reduced to its final size only once, so that a
// report on a closed month has the same result until that month is deleted.

import { DAY_MS } from '../common/time-units.ts';
import { spanAt } from './time-span.ts';

/** A UTC day keeps its full detail for as long as it contains a part of today or yesterday in some time zone. */
const OPEN_MS = 3 * DAY_MS;

/** A month closes on the fifth of the next one, which leaves a day to reduce its last days. */
const CLOSES_AFTER_MS = DAY_MS + OPEN_MS;

/** The start of the UTC day that contains this time. */
export function dayStartOf(wallMs: number): number {
  return wallMs - (wallMs % DAY_MS);
}

/** The start of the UTC month that contains this time. */
export function monthStartOf(wallMs: number): number {
  return spanAt('month', { wallMs, timeZone: 'UTC' }).fromMs;
}

/** Whether the UTC day that starts at `dayMs` is old enough to be reduced to its final size. */
export function isDayOver(dayMs: number, wallMs: number): boolean {
  return dayMs + OPEN_MS <= wallMs;
}

/** The time before which no row may change. It is a day into a UTC month, when the previous one has ended everywhere. */
export function closedUntil(wallMs: number): number {
  return monthStartOf(wallMs - CLOSES_AFTER_MS) + DAY_MS;
}

/** Whether a month begins during this UTC day in some time zone. */
export function hasMonthBoundary(dayMs: number): boolean {
  return monthStartOf(dayMs + DAY_MS) >= dayMs;
}
