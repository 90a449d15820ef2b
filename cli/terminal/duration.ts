// Formats durations for display.

/** Formats a duration, rounded up, such as `12 s`, `5 min` or `3.5 h`. */
export function toDuration(ms: number): string {
  const [size, unit] = ms < 120_000 ? [1_000, 's'] : ms < 7_200_000 ? [60_000, 'min'] : [3_600_000, 'h'];
  const count = ms / size;
  return `${unit === 'h' ? Math.ceil(count * 10) / 10 : Math.ceil(count)} ${unit}`;
}
