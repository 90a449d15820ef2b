// Words an amount or a limit for people, such as `$25.00` or `2M tokens per hour`.

import { toDollars } from '../call/dollars.ts';
import { UNIT_TABLE, type Unit } from '../call/unit.ts';
import { toUsd } from '../call/usd.ts';
import type { PeriodName } from '../common/calendar.ts';
import { withCommas } from '../common/with-commas.ts';
import { toWords } from '../denial/amount.ts';
import type { Violation } from '../denial/denial.ts';

/** The parts of a limit that sentences mention. */
type Allowance = Pick<Violation, 'unit' | 'quota' | 'windowSeconds'> & {
  readonly period?: PeriodName | null;
};

const PERIOD_WORDS: Readonly<Partial<Record<PeriodName, string>>> = { Day: 'for today', Total: 'in total' };
const WINDOWS = [
  ['day', 86_400],
  ['hour', 3_600],
  ['minute', 60],
  ['second', 1],
] as const;

/**
 * Formats an amount, such as `$25.00` or `2M tokens`. Dollars are rounded as `toRoundedUsd` describes.
 */
export function describeAmount(unit: Unit, steps: number, beside: readonly number[] = []): string {
  if (unit === 'USD') return toDollars(steps, beside);
  const amount = toWords(unit, steps);
  if (unit === 'ArgumentSum') return withCommas(amount);
  const short = /^\d+000000$/.test(amount) ? `${amount.slice(0, -6)}M` : withCommas(amount);
  const words = unit === 'TotalTokens' ? 'tokens' : UNIT_TABLE[unit].label.words;
  return `${short} ${amount === '1' ? words.slice(0, -1) : words}`;
}

/** Formats a limit, such as `$25.00 for today` or `2M tokens per hour`. */
export function describeAllowance({ unit, quota, period, windowSeconds }: Allowance): string {
  // A limit is shown as it was set, without rounding. Less than a tenth of a cent is the rest of a reverted top-up.
  const isExact = unit === 'USD' && quota % 1_000 === 0;
  const amount = isExact ? `$${withCommas(toUsd(quota))}` : describeAmount(unit, quota);
  if (period) return `${amount} ${PERIOD_WORDS[period] ?? `for this ${period.toLowerCase()}`}`;
  if (windowSeconds === 0) return amount;
  const [name, seconds] = WINDOWS.find(([, each]) => windowSeconds % each === 0) ?? ['second', 1];
  return `${amount} per ${windowSeconds === seconds ? name : `${windowSeconds / seconds} ${name}s`}`;
}
