// Converts between decimal strings and micro-dollars. 0.1 has no exact binary form, but "0.1" is exactly 100,000
// micros.

import { MICROS_PER_USD } from './unit.ts';

const USD_PATTERN = /^([0-9]{1,12})(?:\.([0-9]{1,6}))?$/;

/**
 * Parses a decimal string such as `25.00` or `0.000001`, in micro-dollars. Returns undefined if it is invalid. Whole
 * and fractional digits are converted as integers, so the result is exact up to 2^53; a larger amount is rounded but
 * stays above 2^53, so comparing with a lower maximum is safe.
 */
export function parseUsd(text: string): number | undefined {
  const [, dollars, fraction = ''] = USD_PATTERN.exec(text) ?? [];
  if (dollars === undefined) return undefined;
  return Number(dollars) * MICROS_PER_USD + Number(fraction.padEnd(6, '0'));
}

/**
 * Formats micro-dollars as an exact decimal string with two to six decimal places. For example, 25000000 is `25.00` and
 * -1500 is `-0.0015`.
 */
export function toUsd(micros: number): string {
  const whole = Math.abs(micros);
  const decimals = String(whole % MICROS_PER_USD)
    .padStart(6, '0')
    .replace(/0{1,4}$/, '');
  return `${micros < 0 ? '-' : ''}${Math.floor(whole / MICROS_PER_USD)}.${decimals}`;
}
