// Formats and parses amounts. Amounts are stored in steps, the smallest increment of their unit.

import { MICROS_PER_USD, UNIT_TABLE, type Unit } from '../../../core/call/unit.ts';
import { MAX_STEPS } from '../../../core/policy/value/amount.ts';

const CENT = 10_000;

const decimals = (least: number, most: number): Intl.NumberFormat =>
  new Intl.NumberFormat('en-US', { minimumFractionDigits: least, maximumFractionDigits: most });
const [WHOLE, CENTS, MICROS, ANY] = [decimals(0, 0), decimals(2, 2), decimals(2, 6), decimals(0, 6)];
const SHORT = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 });

export const formatInteger = (count: number): string => WHOLE.format(count);

/** Formats a count with its noun, such as `1 agent` or `1,200 agents`. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${formatInteger(count)} ${count === 1 ? one : many}`;
}

/** Formats dollars to the cent, or to two significant digits below a cent, so that only zero is shown as $0.00. */
export function usd(micros: number): string {
  if (micros < CENT) return exactUsd(Number(micros.toPrecision(2)));
  return `$${CENTS.format(micros / MICROS_PER_USD)}`;
}

export const exactUsd = (micros: number): string => `$${MICROS.format(micros / MICROS_PER_USD)}`;

/** Formats an exact dollar amount, omitting zero cents: `$3,000`. */
export function plainUsd(micros: number): string {
  return exactUsd(micros).replace(/\.00$/, '');
}

/** Formats dollars at forecast precision: `$2,650`, `$7`, or one significant digit below a dollar. */
export function aboutUsd(micros: number): string {
  if (micros < MICROS_PER_USD) return plainUsd(Number(micros.toPrecision(1)));
  const step = Math.max(MICROS_PER_USD, 10 ** (Math.floor(Math.log10(micros)) - 1) / 2);
  return plainUsd(Math.round(micros / step) * step);
}

/** Formats a rounded amount without the unit name: `$24.87`, `2M`, `41`. */
export function figure(unit: Unit, steps: number): string {
  if (unit === 'USD') return usd(steps);
  const amount = steps / UNIT_TABLE[unit].scale;
  return amount >= 100_000 ? SHORT.format(amount).replace('K', 'k') : ANY.format(Number(amount.toFixed(2)));
}

/** Formats an exact amount, as needed for top-ups: `$5.00`, `500,000 tokens`. */
export function exactAmount(unit: Unit, steps: number): string {
  return unit === 'USD' ? exactUsd(steps) : `${toField(unit, steps)} ${unitWord(unit, steps)}`.trim();
}

/** Returns the unit name, such as `tokens`. Returns '' for an argument sum, because its unit depends on the tool. */
export function unitWord(unit: Unit, steps = 0): string {
  const { label, scale } = UNIT_TABLE[unit];
  return label.noun === '' || steps === scale ? label.noun : `${label.noun}s`;
}

/** Formats an amount for an input field. The inverse of `parseField`. */
export function toField(unit: Unit, steps: number): string {
  return (unit === 'USD' ? MICROS : ANY).format(steps / UNIT_TABLE[unit].scale);
}

/** Parses `5`, `$1,200.50` or `500k` into steps. Undefined if out of range, empty, or ambiguous such as `5,00`. */
export function parseField(unit: Unit, text: string): number | undefined {
  const [, digits, suffix] =
    /^\$?((?:[1-9]\d{0,2}(?:,\d{3})+|\d*)(?:\.\d+)?) ?([kM]?)$/.exec(text.trim()) ?? [];
  const times = { k: 1e3, M: 1e6 }[suffix ?? ''] ?? 1;
  const steps = Number(
    (Number(digits?.replaceAll(',', '')) * times * UNIT_TABLE[unit].scale).toPrecision(15),
  );
  return Number.isInteger(steps) && steps > 0 && steps <= MAX_STEPS ? steps : undefined;
}

/** Formats a percentage, such as `19 %`, `7.4 %` or `<0.1 %`. */
export function percent(part: number, all: number): string {
  const share = all === 0 ? 0 : (100 * part) / all;
  if (share >= 9.95 || share === 0) return `${Math.round(share)} %`;
  return share < 0.1 ? '<0.1 %' : `${share.toFixed(1)} %`;
}
