// Describes how much a rate allows in one window. Most rates allow more than their `limit`.

import { METERED_UNITS, type Unit } from '../../core/call/unit.ts';
import { toDurationText } from '../../core/common/spelling.ts';
import { describeAmount } from '../../core/page/amount-words.ts';
import type { Limit, Rate } from '../../core/policy/policy.ts';
import { capOf } from '../../core/policy/strict.ts';

/** Returns a limit's refilling rates. Session limits and limits of 0 do not refill, so they are excluded. */
export function refillingRates({ unit, bound }: Limit): readonly Rate[] {
  return bound.kind === 'rates' && unit !== 'Sessions' ? bound.rates.filter(({ limit }) => limit > 0) : [];
}

/** Describes a rate as a sentence fragment, such as `allows at most 60 requests in any 1m`. */
export function describeRate(unit: Unit, rate: Rate): string {
  const { limit, burst, windowMs } = rate;
  const algorithm = capOf(unit, rate);
  const amount = (steps: number): string => describeAmount(unit, steps);
  const window = toDurationText(windowMs);
  const parts = (refilled: number): string =>
    `a burst of ${amount(burst)}, plus ${amount(refilled)} as it refills`;
  const debt = METERED_UNITS.has(unit)
    ? '; calls that cost more than they reserve can exceed this, and the excess becomes debt'
    : '';
  if (algorithm === undefined)
    return `allows up to ${amount(burst + limit)} within ${window}: ${parts(limit)}${debt}`;
  const cap = `allows at most ${amount(limit)} in any ${window}`;
  if (algorithm === 'Log') return cap;
  const denied = METERED_UNITS.has(unit) ? `; it denies a call that needs more than ${amount(burst)}` : '';
  return `${cap}: ${parts(limit - burst)}${denied}`;
}
