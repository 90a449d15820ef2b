// Formats an amount of any unit for a line or a cell that names the unit separately.

import { toRoundedUsd } from '../../core/call/dollars.ts';
import type { Unit } from '../../core/call/unit.ts';
import { toAmountOf } from '../../core/policy/value/amount.ts';

/** Formats an amount that is given in the unit's smallest step. Dollars are rounded as `toRoundedUsd` describes. */
export function toShownAmount(unit: Unit, steps: number): string {
  return unit === 'USD' ? toRoundedUsd(steps) : String(toAmountOf(unit, steps));
}
