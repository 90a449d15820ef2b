// Formats dollar amounts for display.

/** Formats an amount such as `$1,234.50`. A fraction of a cent is never shown as `$0.00`. */
export function toDollars(micros: number): string {
  const digits = micros > 0 && micros < 10_000 ? 6 : 2;
  return `$${(micros / 1e6).toLocaleString('en-US', { minimumFractionDigits: 2, maximumFractionDigits: digits })}`;
}
