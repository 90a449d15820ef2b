// The refill of a token bucket. A partly refilled unit is a numerator over the window.
// Invariant: results are exact. Products that are too large for a double are computed in BigInt.

/** Products up to this size are exact in a double, and so is the result of their floor division. */
export const EXACT_PRODUCT = 2 ** 52;

/** A rate: `limit` units in `windowMs`. */
export type RefillRate = { readonly limit: number; readonly windowMs: number };

/** The refill over the elapsed time: the whole units, and the numerator of the remaining fractional unit. */
export function refilledUnits(
  { limit, windowMs }: RefillRate,
  elapsedMs: number,
): { readonly units: number; readonly part: number } {
  const product = elapsedMs * limit;
  if (product <= EXACT_PRODUCT) return { units: Math.floor(product / windowMs), part: product % windowMs };
  const exact = BigInt(elapsedMs) * BigInt(limit);
  const window = BigInt(windowMs);
  return { units: Number(exact / window), part: Number(exact % window) };
}

/**
 * Integer milliseconds needed to refill `units`, where `part` is the numerator of the fraction already refilled. The
 * rate must not be 0.
 */
export function msToRefill({ limit, windowMs }: RefillRate, units: number, part: number): number {
  const product = units * windowMs;
  if (product <= EXACT_PRODUCT) return Math.ceil((product - part) / limit);
  const numerator = BigInt(units) * BigInt(windowMs) - BigInt(part);
  return Number((numerator + BigInt(limit) - 1n) / BigInt(limit));
}
