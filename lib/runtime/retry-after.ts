// Parses the `Retry-After` response header.

/** Parses seconds or a date (RFC 9110, 10.2.3). Returns 0 if the value is absent, in the past or invalid. */
export function parseRetryAfterMs(value: string | undefined, wallMs: number): number {
  if (value === undefined) return 0;
  if (/^\d{1,15}(\.\d+)?$/.test(value)) return 1_000 * Number(value);
  const ms = value.endsWith(' GMT') ? Date.parse(value) - wallMs : 0;
  return Number.isNaN(ms) ? 0 : Math.max(ms, 0);
}
