// Rounds and formats amounts as a person would choose them: two significant digits.

import type { Unit } from '../call/unit.ts';
import { toUsd } from '../call/usd.ts';

/** The next amount of at most two digits and zeros, never below `amount`: 3.2 is 4, 1234 is 1300. At least 1. */
export function roundUp(amount: number): number {
  const whole = Math.max(1, Math.ceil(amount));
  const scale = 10 ** Math.max(0, String(whole).length - 2);
  return Math.ceil(whole / scale) * scale;
}

/** A whole amount as `parseAmount` reads it, as short as it gets: 20000 is `20k`, dollars are quoted decimals. */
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
