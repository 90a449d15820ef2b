// Reads the common kinds of request field. Each function consumes the next value of a scan, and treats null as absent.
// Only the model must be valid. An unusual value in any other field is estimated rather than rejected, because the
// provider may accept it.

import { toPrintable } from '../../../lib/runtime/printable.ts';
import type { JsonScan } from '../json/json-scan.ts';

/** Names and ids are at most this long after cleaning. */
export const MAX_NAME_LENGTH = 256;
/** Maximum size of a string field that is read. No real name is that long. */
const MAX_FIELD_BYTES = 1024;

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const LOWER_N = 0x6e;
const LOWER_T = 0x74;

/**
 * Consumes a model name, or returns '' for null. The name selects limits and prices, so it must be exact and printable.
 */
export function readModel(scan: JsonScan): string {
  if (consumeNull(scan)) return '';
  const model = scan.readString(MAX_FIELD_BYTES);
  if (model !== undefined && toPrintable(model, MAX_NAME_LENGTH) === model) return model;
  scan.fail(`model must be a string of at most ${MAX_NAME_LENGTH} printable characters`);
  return '';
}

/**
 * Consumes a user or session id. Returns undefined for null, '' and values that are not ids. Unprintable characters are
 * removed, and long ids are truncated. Ids that collide as a result share one bucket, which never loosens a limit.
 */
export function readId(scan: JsonScan): string | undefined {
  const text = readText(scan);
  return text === undefined ? undefined : toId(text);
}

/** Consumes a value. Returns a short string unchanged, a number as text, and undefined for anything else. */
export function readText(scan: JsonScan): string | undefined {
  if (scan.peek() === QUOTE) return scan.readString(MAX_FIELD_BYTES);
  const number = scan.readNumber();
  return number === undefined ? undefined : String(number);
}

/** Sanitizes an id for use in a limit's key. Returns undefined if nothing printable is left. */
export function toId(text: string): string | undefined {
  const id = toPrintable(text, MAX_NAME_LENGTH);
  return id === '' ? undefined : id;
}

/**
 * Consumes a number of tokens or choices. The number may be given as a string, because lenient servers accept that. It
 * is rounded up, and capped at Number.MAX_SAFE_INTEGER. Returns undefined for any other value. Also returns undefined
 * for a negative number, which many servers read as "no limit".
 */
export function readCount(scan: JsonScan): number | undefined {
  const text = readText(scan) ?? '';
  const count = text.trim() === '' ? Number.NaN : Number(text);
  return count >= 0 ? Math.min(Math.ceil(count), Number.MAX_SAFE_INTEGER) : undefined;
}

/** Consumes a boolean. Values that lenient servers read as true are true; anything else is false. */
export function readFlag(scan: JsonScan): boolean {
  if (scan.peek() === LOWER_T) return scan.skip();
  const text = readText(scan) ?? '';
  return text === '1' || text.toLowerCase() === 'true';
}

/** Consumes any value. Returns false for null and for an empty list. */
export function readIsGiven(scan: JsonScan): boolean {
  if (consumeNull(scan)) return false;
  const isEmpty = scan.peek() === OPEN_ARRAY && scan.isEmpty();
  return scan.skip() && !isEmpty;
}

/** Consumes a null, if one is next. */
export function consumeNull(scan: JsonScan): boolean {
  return scan.peek() === LOWER_N && scan.skip();
}
