// Rounds amounts to two significant digits, and formats them readably.

import type { Unit } from '../call/unit.ts';
import { toUsd } from '../call/usd.ts';

/** Rounds up to an integer with at most two significant digits: 3.2 becomes 4, and 1234 becomes 1300. At least 1. */
export function roundUp(amount: number): number {
  const whole = Math.max(1, Math.ceil(amount));
  const scale = 10 ** Math.max(0, String(whole).length - 2);
  return Math.ceil(whole / scale) * scale;
}

/**
 * Formats an integer amount in the shortest form that `parseAmount` accepts: 20000 is `20k`, and dollars are quoted
 * decimals.
 */
export function writeAmount(unit: Unit, steps: number): string {
  if (unit === 'USD') return `"${toUsd(steps)}"`;
  const multiple = MULTIPLES.find(([, factor]) => steps > 0 && steps % factor === 0);
  return multiple === undefined ? String(steps) : `${steps / multiple[1]}${multiple[0]}`;
}

const MULTIPLES = [
  ['G', 1e9],
  ['M', 1e6],
  ['k', 1e3],
] as const;
