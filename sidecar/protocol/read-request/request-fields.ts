// The kinds of field that requests have. Each function takes the next value of a scan; null means "not given". Only the
// model must be readable: of every other field an unusual value leads to an estimate, since the provider may take it.

import { toPrintable } from '../../../runtime/printable.ts';
import type { JsonScan } from '../json/json-scan.ts';

/** Names and ids are at most this long after cleaning. */
const MAX_NAME_LENGTH = 256;
/** Longer strings are not read: nobody's name needs them. */
const MAX_FIELD_BYTES = 1024;

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const LOWER_N = 0x6e;
const LOWER_T = 0x74;

/** Takes the name of a model: '' for null. It selects limits and prices, so it must be exact and printable. */
export function readModel(scan: JsonScan): string {
  if (takeNull(scan)) return '';
  const model = scan.readString(MAX_FIELD_BYTES);
  if (model !== undefined && toPrintable(model, MAX_NAME_LENGTH) === model) return model;
  scan.fail(`model must be a string of at most ${MAX_NAME_LENGTH} printable characters`);
  return '';
}

/**
 * Takes an id of a user or a session: undefined for null, for '' and for what is no id. Unprintable characters are left
 * out and what is too long is cut: ids that become equal by that share one limit, which is never laxer.
 */
export function readId(scan: JsonScan): string | undefined {
  const text = readText(scan);
  return text === undefined ? undefined : toId(text);
}

/** Takes a short string as it is, or a number as it is written: undefined for anything else. */
export function readText(scan: JsonScan): string | undefined {
  if (scan.peek() === QUOTE) return scan.readString(MAX_FIELD_BYTES);
  const number = scan.readNumber();
  return number === undefined ? undefined : String(number);
}

/** An id fit for a key of a limit, or undefined when nothing printable is left. */
export function toId(text: string): string | undefined {
  const id = toPrintable(text, MAX_NAME_LENGTH);
  return id === '' ? undefined : id;
}

/**
 * Takes a number of tokens or choices, which lenient servers also read from a string: whole (rounded up) and at most
 * Number.MAX_SAFE_INTEGER. Undefined for anything else, and below 0, which to many servers means "no limit".
 */
export function readCount(scan: JsonScan): number | undefined {
  const text = readText(scan) ?? '';
  const count = text.trim() === '' ? Number.NaN : Number(text);
  return count >= 0 ? Math.min(Math.ceil(count), Number.MAX_SAFE_INTEGER) : undefined;
}

/** Takes true or false. What lenient servers read as true is true; anything else is false. */
export function readFlag(scan: JsonScan): boolean {
  if (scan.peek() === LOWER_T) return scan.skip();
  const text = readText(scan) ?? '';
  return text === '1' || text.toLowerCase() === 'true';
}

/** Takes any value: false for null and for an empty list. */
export function readIsGiven(scan: JsonScan): boolean {
  if (takeNull(scan)) return false;
  const isEmpty = scan.peek() === OPEN_ARRAY && scan.isEmpty();
  return scan.skip() && !isEmpty;
}

/** Takes a null, if one is next. */
export function takeNull(scan: JsonScan): boolean {
  return scan.peek() === LOWER_N && scan.skip();
}
