// Wall-clock times in RFC 3339.

/** RFC 3339 in UTC, rounded up to a whole second. */
export function toTimestamp(wallMs: number): string {
  return Temporal.Instant.fromEpochMilliseconds(Math.ceil(wallMs / 1_000) * 1_000).toString();
}

/** Milliseconds of a time in RFC 3339; undefined for anything else. */
export function parseTimestamp(text: unknown): number | undefined {
  try {
    return typeof text === 'string' ? Temporal.Instant.from(text).epochMilliseconds : undefined;
  } catch {
    return undefined;
  }
}
