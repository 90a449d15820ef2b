// The parts of JSON-RPC 2.0 that MCP and A2A share. Ids are preserved, because a response must echo the id exactly. Some
// ids, such as 9007199254740993 and 1.0, do not round-trip through a double.

import { isMap } from '../../../core/common/plain-value.ts';
import { type RawNumber, rawJSON } from '../json/json.ts';
import type { JsonScan } from '../json/json-scan.ts';

/** An id that `JSON.stringify` serializes exactly as it was received. */
export type RpcId = string | number | RawNumber;

/** JSON-RPC's equivalent of status 500. */
export const INTERNAL_ERROR = -32_603;

const OPEN_OBJECT = 0x7b;

/**
 * Reads the id of each message in a batch, or of a single message, by following a path of keys. An entry is undefined
 * if its message has no id. `scan` must cover the bytes that `value` was parsed from. Its position is not changed.
 */
export function readIds(
  { value, scan }: { readonly value: unknown; readonly scan: JsonScan },
  path: readonly string[] = ['id'],
): (RpcId | undefined)[] {
  const ids = [value].flat().map((message) => idAt(message, path));
  if (!ids.some((id) => typeof id === 'number')) return ids;
  const again = scan.again();
  const sources: string[] = [];
  if (!Array.isArray(value)) sources.push(numberTextAt(again, path));
  else for (again.enterArray(); again.nextItem();) sources.push(numberTextAt(again, path));
  if (!again.atEnd()) return ids;
  return ids.map((id, at) => {
    const source = sources[at];
    return typeof id === 'number' && source && source !== String(id) ? rawJSON(source) : id;
  });
}

function idAt(value: unknown, [key, ...rest]: readonly string[]): string | number | undefined {
  if (key !== undefined) return isMap(value) ? idAt(value[key], rest) : undefined;
  return typeof value === 'string' || typeof value === 'number' ? value : undefined;
}

/**
 * Consumes one value. Returns the source text of the number at the given key path, or '' if there is no such number.
 */
function numberTextAt(scan: JsonScan, [key, ...rest]: readonly string[]): string {
  const first = scan.peek();
  const start = scan.pos;
  if (key === undefined || first !== OPEN_OBJECT) {
    scan.skip();
    const isNumber = key === undefined && /[-\d]/.test(String.fromCharCode(first));
    return isNumber ? scan.bytes.toString('latin1', start, scan.pos) : '';
  }
  let text = '';
  for (scan.enterObject(); scan.nextKey();) {
    if (scan.keyText() === key) text = numberTextAt(scan, rest);
    else scan.skip();
  }
  return text;
}

/**
 * Returns a key for exact id comparison. 1 and 1.0 have the same key, but "1" has a different one. Two large numbers
 * have different keys even if they round to the same double.
 */
export function exactKeyOf(id: RpcId): string {
  const isShort = typeof id === 'object' && Number.isSafeInteger(Number(id.rawJSON));
  return isShort ? roundedKeyOf(id) : JSON.stringify(id);
}

/** Returns a key for lenient id comparison, since some servers round large numbers or echo 1 as "1". */
export function roundedKeyOf(id: RpcId): string {
  return String(typeof id === 'object' ? Number(id.rawJSON) : id);
}

/** Whether a message has this id, allowing for a server's rounding or string conversion. */
export function matchesId(id: RpcId, message: unknown): boolean {
  return idAt(message, ['id'])?.toString() === roundedKeyOf(id);
}
