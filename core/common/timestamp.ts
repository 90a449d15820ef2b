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
