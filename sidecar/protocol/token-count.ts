// Token counts in answers. They come from a server that may be wrong or hostile: what is no count is as if not there.

import type { JsonScan } from './json/json-scan.ts';

const QUOTE = 0x22;
/** Of Number.MAX_SAFE_INTEGER. */
const MAX_DIGITS = 16;

/** Takes one value: a whole number from 0 to Number.MAX_SAFE_INTEGER, also as a string of digits, or undefined for anything else. */
export function readTokens(scan: JsonScan): number | undefined {
  const count = scan.peek() === QUOTE ? readDigits(scan) : scan.readNumber();
  return count !== undefined && count >= 0 && Number.isSafeInteger(count) ? count : undefined;
}

function readDigits(scan: JsonScan): number | undefined {
  const text = scan.readString(MAX_DIGITS) ?? '';
  return /^\d+$/.test(text) ? Number(text) : undefined;
}
