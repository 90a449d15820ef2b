// Formats durations for people.

/** Formats a duration, such as `90 s`, `5 min`, `9 h 56 min` or `3 days 4 h`. It rounds up, so a wait is never too short. */
export function toDuration(ms: number): string {
  const seconds = Math.max(0, Math.ceil(ms / 1_000));
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.ceil(seconds / 60);
  if (minutes < 60) return `${minutes} min`;
  if (minutes < 48 * 60) return `${Math.floor(minutes / 60)} h${toRest(minutes % 60, 'min')}`;
  const hours = Math.ceil(minutes / 60);
  return `${Math.floor(hours / 24)} days${toRest(hours % 24, 'h')}`;
}

function toRest(count: number, unit: string): string {
  return count === 0 ? '' : ` ${count} ${unit}`;
}
