// Parses `limit` and `burst` into an integer count of steps, the unit's smallest denomination (such as micro-dollars).

import { UNIT_TABLE, type Unit } from '../../call/unit.ts';
import { parseUsd, toUsd } from '../../call/usd.ts';
import { readNumbers, toFix } from '../../common/spelling.ts';
import { parseQuantity, toQuantity } from './quantity.ts';

/**
 * The largest limit or burst, in the unit's smallest denomination. It is small enough that sums of several stay exact
 * in a double (2^53 is about 9e15).
 */
export const MAX_STEPS = 1e15;

/** `steps` are calls, tokens, milliseconds of compute or micro-dollars: see `scale` in core/call/unit.ts. */
export type ParsedAmount =
  | { readonly kind: 'amount'; readonly steps: number }
  | { readonly kind: 'invalid'; readonly message: string };

/**
 * Parses an amount of `unit`. Most units accept a quantity (`50k`) or an integer. USD accepts a decimal string
 * (`"25.50"`) or an integer number of dollars. ArgumentSum accepts all of these. Any other value, or one above
 * MAX_STEPS, returns `invalid` with a message that suggests a fix.
 */
export function parseAmount(unit: Unit, raw: unknown): ParsedAmount {
  const steps = typeof raw === 'string' ? stepsOfText(unit, raw) : stepsOfNumber(unit, raw);
  if (steps === undefined)
    return { kind: 'invalid', message: `must be ${formOf(unit)}${toFix(spellAmounts(unit, raw))}` };
  if (steps > MAX_STEPS) return { kind: 'invalid', message: tooLarge(unit) };
  return { kind: 'amount', steps };
}

/** Suggests valid amounts of `unit` for a value, in policy syntax: `10k` for `10K`, `"5.00"` for `$5`. */
export function spellAmounts(unit: Unit, raw: unknown): string[] {
  return readNumbers(raw).flatMap((number) => {
    const steps = Number((number * UNIT_TABLE[unit].scale).toPrecision(15));
    if (!Number.isInteger(steps) || steps > MAX_STEPS) return [];
    if (unit === 'USD' || (unit === 'ArgumentSum' && !Number.isInteger(number))) return `"${toUsd(steps)}"`;
    return Number.isInteger(number) ? toQuantity(number) : [];
  });
}

/** Converts steps, which may be negative, to an amount: a decimal string for dollars, a number for other units. */
export function toAmountOf(unit: Unit, steps: number): number | string {
  return unit === 'USD' ? toUsd(steps) : steps / UNIT_TABLE[unit].scale;
}

function stepsOfText(unit: Unit, text: string): number | undefined {
  if (unit === 'USD' || (unit === 'ArgumentSum' && text.includes('.'))) return parseUsd(text);
  const quantity = parseQuantity(text);
  return quantity === undefined ? undefined : quantity * UNIT_TABLE[unit].scale;
}

function stepsOfNumber(unit: Unit, raw: unknown): number | undefined {
  if (typeof raw !== 'number' || !Number.isInteger(raw) || raw < 0) return undefined;
  return raw * UNIT_TABLE[unit].scale;
}

function formOf(unit: Unit): string {
  if (unit === 'ArgumentSum')
    return 'an integer such as 500 or 50k, or a quoted decimal string such as "12.50"';
  return unit === 'USD'
    ? 'a dollar amount as a quoted string with at most six decimal places, such as "25.00"'
    : 'an integer with an optional suffix k, M or G, such as 500, 50k or 2M';
}

function tooLarge(unit: Unit): string {
  const most = MAX_STEPS / UNIT_TABLE[unit].scale;
  return `is too large to count exactly: must be at most ${most}${unit === 'USD' ? ' dollars' : ''}`;
}
