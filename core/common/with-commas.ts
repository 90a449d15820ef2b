// Groups the digits of a number for display.

/** Inserts thousands separators: `10000` -> `10,000`. */
export function withCommas(decimal: string): string {
  return decimal.replace(/^\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','));
}
