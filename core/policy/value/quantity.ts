// Parses integer quantities such as 500, 50k, 2M, 1G. Decimal multiples only, and no fractions.

const QUANTITY_PATTERN = /^([0-9]{1,12})([kMG]?)$/;

const MULTIPLES: Readonly<Record<string, number>> = { '': 1, k: 1e3, M: 1e6, G: 1e9 };

/**
 * Parses a quantity such as `50k`. Returns undefined if it is invalid.
 * Exact up to 2^53; a larger quantity is rounded but stays above 2^53, so comparing with a lower maximum is safe.
 */
export function parseQuantity(text: string): number | undefined {
  const [, digits, suffix = ''] = QUANTITY_PATTERN.exec(text) ?? [];
  if (digits === undefined) return undefined;
  return Number(digits) * (MULTIPLES[suffix] ?? Number.NaN);
}

/** The shortest quantity for an integer: 1500000 is `1500k`. */
export function toQuantity(number: number): string {
  const [suffix, multiple] = Object.entries(MULTIPLES).findLast(
    ([, each]) => number > 0 && number % each === 0,
  ) ?? ['', 1];
  return `${number / multiple}${suffix}`;
}
