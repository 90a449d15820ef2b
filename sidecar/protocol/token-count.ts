// Reads token counts in responses. The server may be faulty or hostile, so an invalid count is treated as absent.

import type { JsonScan } from './json/json-scan.ts';

const QUOTE = 0x22;
/** The number of digits in Number.MAX_SAFE_INTEGER. */
const MAX_DIGITS = 16;

/**
 * Consumes one value. Returns it if it is a safe non-negative integer, as a number or a string of digits; otherwise
 * undefined.
 */
export function readTokens(scan: JsonScan): number | undefined {
  const count = scan.peek() === QUOTE ? readDigits(scan) : scan.readNumber();
  return count !== undefined && count >= 0 && Number.isSafeInteger(count) ? count : undefined;
}

function readDigits(scan: JsonScan): number | undefined {
  const text = scan.readString(MAX_DIGITS) ?? '';
  return /^\d+$/.test(text) ? Number(text) : undefined;
}
