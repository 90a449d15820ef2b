// Formats amounts, either as integers that are safe in every wire encoding or as text for display.

import { UNIT_TABLE, type Unit } from '../call/unit.ts';
import { toUsd } from '../call/usd.ts';

/** RFC 9651 integers have at most 15 digits. */
const MAX_INTEGER = 999_999_999_999_999;

/**
 * Converts an amount to an integer that is safe in every wire encoding. It is rounded down and clamped to the range 0
 * to 10^15 - 1. NaN becomes 0.
 */
export function toBoundedInteger(amount: number): number {
  if (!(amount > 0)) return 0;
  return Math.min(Math.floor(amount), MAX_INTEGER);
}

/** Formats an amount for display, converting micro-dollars to dollars and compute milliseconds to seconds. */
export function toWords(unit: Unit, amount: number): string {
  const whole = toBoundedInteger(amount);
  return unit === 'USD' ? toUsd(whole) : String(whole / UNIT_TABLE[unit].scale);
}

/** Milliseconds as seconds with at most one decimal, rounded up: 3141 is `3.2`, 3000 is `3`. */
export function toTenths(ms: number): string {
  return String(Math.ceil(ms / 100) / 10);
}
