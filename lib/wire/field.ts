// Validates the fields of received messages. Every error names the invalid field.

import { CLEAN_ID } from '../../core/call/call.ts';
import { toAmount } from '../../core/call/cost.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { Problem } from '../runtime/problem.ts';

/**
 * Validates an integer from `least` to 2^53 - 1.
 *
 * @throws Problem (INVALID) if validation fails.
 */
export function readInteger(field: string, value: bigint | number, least = 0): number {
  const whole = Number(value);
  if (Number.isSafeInteger(whole) && whole >= least) return whole;
  throw new Problem('INVALID', `${field} must be an integer from ${least} to 2^53 - 1`);
}

/**
 * Validates an amount and rounds it up.
 *
 * @throws Problem (INVALID) if validation fails.
 */
export function readAmount(field: string, value: number): number {
  const amount = toAmount(value, -1);
  if (amount >= 0) return amount;
  throw new Problem('INVALID', `${field} must be a non-negative number`);
}

/**
 * Validates a value for use in a bucket key.
 *
 * @throws Problem (INVALID) if validation fails.
 */
export function readId(field: string, text: string): string {
  if (CLEAN_ID.test(text)) return text;
  throw new Problem('INVALID', `${field} must be 1 to 256 characters long, without control characters`);
}

/**
 * Checks that a list has at most `most` entries.
 *
 * @throws Problem (TOO_LARGE) if it has more.
 */
export function readList<T>(field: string, list: readonly T[], most: number): readonly T[] {
  if (list.length <= most) return list;
  throw new Problem('TOO_LARGE', `${field} has ${list.length} entries; send at most ${most} in one message`);
}

/**
 * Parses a JSON list within these bounds.
 *
 * @throws Problem (INVALID, TOO_LARGE) if validation fails.
 */
export function readJsonList(
  field: string,
  text: string,
  most: { readonly entries: number; readonly bytes: number },
): readonly unknown[] {
  if (Buffer.byteLength(text) > most.bytes)
    throw new Problem('TOO_LARGE', `${field} exceeds ${most.bytes} bytes; send smaller messages`);
  const list = parseJsonText(text);
  if (!Array.isArray(list)) throw new Problem('INVALID', `${field} must be a JSON array`);
  return readList(field, list, most.entries);
}
