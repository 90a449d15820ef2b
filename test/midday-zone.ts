// For tests of budgets with a calendar period.

import { testClock } from './time/test-clock.ts';

/** A time zone in which it is between 12:00 and 13:00: no day, week or month ends there within 11 hours. */
export function middayZone(): string {
  // These names use the POSIX sign convention: Etc/GMT+2 is two hours behind UTC.
  const behind = new Date(testClock().wallMs()).getUTCHours() - 12;
  return `Etc/GMT${behind < 0 ? '' : '+'}${behind}`;
}
