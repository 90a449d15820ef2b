// How much a token bucket earns in which time, exactly: products that a double does not hold are worked out in BigInt. What
// is earned of the next unit is a numerator over the window.

/** Products up to this size are exact in a double and so is the floor of their quotient. */
export const EXACT_PRODUCT = 2 ** 52;

/** A rate: `limit` units in `windowMs`. */
export type Rate = { readonly limit: number; readonly windowMs: number };

/** What is earned in so long: whole units, and the numerator of the one that is being earned. */
export function refilledUnits(
  { limit, windowMs }: Rate,
  elapsedMs: number,
): { readonly units: number; readonly part: number } {
  const product = elapsedMs * limit;
  if (product <= EXACT_PRODUCT) return { units: Math.floor(product / windowMs), part: product % windowMs };
  const exact = BigInt(elapsedMs) * BigInt(limit);
  const window = BigInt(windowMs);
  return { units: Number(exact / window), part: Number(exact % window) };
}

/** Least whole milliseconds in which `units` are earned, of the first of which `part` is earned already. Not for a rate of 0. */
export function msToRefill({ limit, windowMs }: Rate, units: number, part: number): number {
  const product = units * windowMs;
  if (product <= EXACT_PRODUCT) return Math.ceil((product - part) / limit);
  const numerator = BigInt(units) * BigInt(windowMs) - BigInt(part);
  return Number((numerator + BigInt(limit) - 1n) / BigInt(limit));
}
