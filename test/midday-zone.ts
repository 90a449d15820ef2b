// For budgets in tests that run on the real clock.

/** A time zone in which it is between 12 and 13 o'clock: no day, week or month ends there within 11 hours. */
export function middayZone(): string {
  // The sign of these names is that of POSIX: Etc/GMT+2 is two hours behind UTC.
  const behind = new Date().getUTCHours() - 12;
  return `Etc/GMT${behind < 0 ? '' : '+'}${behind}`;
}
