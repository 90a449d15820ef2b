// The ids of JSON-RPC 2.0, which a response must repeat exactly. A double cannot hold all of them: 9007199254740993, 1.0.

import { isMap } from '../../../core/common/plain-value.ts';
import { type RawNumber, rawJSON } from '../json/json.ts';
import type { JsonScan } from '../json/json-scan.ts';

/** `JSON.stringify` writes it as its sender did. */
export type RpcId = string | number | RawNumber;

const OPEN_OBJECT = 0x7b;

/**
 * The id at this path of keys in one message, or in each of a batch; undefined where there is none. `scan` is over the
 * bytes that `value` was parsed from, and is not moved.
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
  else for (again.enterArray(); again.nextItem(); ) sources.push(numberTextAt(again, path));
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

/** Consumes one value. Returns the number at this path in it as it is written, or ''. */
function numberTextAt(scan: JsonScan, [key, ...rest]: readonly string[]): string {
  const first = scan.peek();
  const start = scan.pos;
  if (key === undefined || first !== OPEN_OBJECT) {
    scan.skip();
    const isNumber = key === undefined && /[-\d]/.test(String.fromCharCode(first));
    return isNumber ? scan.bytes.toString('latin1', start, scan.pos) : '';
  }
  let text = '';
  for (scan.enterObject(); scan.nextKey(); ) {
    if (scan.keyText() === key) text = numberTextAt(scan, rest);
    else scan.skip();
  }
  return text;
}

/** The same text for the same id: for 1 and 1.0, but not for "1", nor for two long numbers that round alike. */
export function exactKeyOf(id: RpcId): string {
  const isShort = typeof id === 'object' && Number.isSafeInteger(Number(id.rawJSON));
  return isShort ? roundedKeyOf(id) : JSON.stringify(id);
}

/** The same text for an id and what servers make of it. Some round a long number, and some answer 1 with "1". */
export function roundedKeyOf(id: RpcId): string {
  return String(typeof id === 'object' ? Number(id.rawJSON) : id);
}

/** Whether a message has this id, or what a server may make of it. */
export function answersTo(id: RpcId, message: unknown): boolean {
  return idAt(message, ['id'])?.toString() === roundedKeyOf(id);
}
