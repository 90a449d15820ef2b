// Formats dollar amounts for people. Programs and denials get the exact `toUsd`.

import { withCommas } from '../common/with-commas.ts';
import { toUsd } from './usd.ts';

const CENT = 10_000;

/**
 * Formats micro-dollars with two decimals, such as `1234.50`. It keeps up to six where cents would mislead: for a
 * fraction of a cent, and for an amount that would look equal to a different one in `beside`.
 */
export function toRoundedUsd(micros: number, beside: readonly number[] = []): string {
  const isAmbiguous = beside.some((other) => other !== micros && toCents(other) === toCents(micros));
  return toUsd(Math.abs(micros) < CENT || isAmbiguous ? Math.round(micros) : toCents(micros) * CENT);
}

/** Like {@link toRoundedUsd}, with the dollar sign and thousands separators: `$1,234.50`. */
export function toDollars(micros: number, beside: readonly number[] = []): string {
  return toRoundedUsd(micros, beside).replace(/[\d.]+/, (digits) => `$${withCommas(digits)}`);
}

function toCents(micros: number): number {
  return Math.round(micros / CENT);
}
