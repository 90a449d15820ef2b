// Recognizes the chunk that a stream has only because usage was requested. Some servers always send a final chunk, with
// more in it.

import { JsonKeyTable } from '../../json/json-keys.ts';
import { JsonScan } from '../../json/json-scan.ts';
import { spaceEnd } from '../../json/json-tokens.ts';

const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
const LOWER_N = 0x6e;

/** The fields that every chunk may have. */
const USUAL = new JsonKeyTable([
  'id',
  'object',
  'created',
  'model',
  'system_fingerprint',
  'service_tier',
  'obfuscation',
  'provider',
  'choices',
  'usage',
  'moderation',
  'error',
]);

/** A bit for each field, by its index. */
const NEEDED = (1 << USUAL.names.indexOf('choices')) | (1 << USUAL.names.indexOf('usage'));

/**
 * True if `choices` is empty, `usage` is an object, and the chunk has no moderation result, error, unknown field or
 * duplicate field. The chunk's JSON is `bytes[start, end)`.
 */
export function isUsageChunk(bytes: Buffer, start: number, end: number): boolean {
  const scan = new JsonScan(bytes, start, end);
  let seen = 0;
  scan.enterObject();
  while (scan.nextKey()) {
    const index = scan.keyIn(USUAL);
    if (index < 0 || (seen & (1 << index)) !== 0 || !takeValue(scan, USUAL.names[index])) return false;
    seen |= 1 << index;
  }
  return scan.atEnd() && (seen & NEEDED) === NEEDED;
}

/** Consumes the value of a field. Returns false if the usage chunk cannot have this value. */
function takeValue(scan: JsonScan, field: (typeof USUAL.names)[number] | undefined): boolean {
  const first = scan.peek();
  const from = scan.pos;
  scan.skip();
  if (field === 'usage') return first === OPEN_OBJECT;
  if (field === 'choices')
    return first === OPEN_ARRAY && spaceEnd(scan.bytes, from + 1, scan.pos) === scan.pos - 1;
  return first === LOWER_N || (field !== 'moderation' && field !== 'error');
}
