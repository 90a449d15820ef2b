// JSON as plain data, built in steps: `JSON.parse` is only given what is short.

import type { Steps } from '../../runtime/slices.ts';
import type { JsonScan } from './json-scan.ts';
import { pieceEnd } from './json-tokens.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;

/** Takes one value of a well-formed document, as `JSON.parse` reads it. Like that it throws at a string that is not valid. */
export function* takeValue(scan: JsonScan): Steps<unknown> {
  if (scan.isLongContainer()) return yield* scan.peek() === OPEN_ARRAY ? takeList(scan) : takeMap(scan);
  const { bytes, pos: start, outline } = scan;
  scan.skip();
  if (bytes[start] !== QUOTE || !outline?.parts.has(start))
    return JSON.parse(bytes.toString('utf8', start, scan.pos));
  let text = '';
  for (let from = start + 1, end = scan.pos - 1; from < end; ) {
    const to = pieceEnd(bytes, from, end, outline.stepBytes);
    text += JSON.parse(`"${bytes.toString('utf8', from, to)}"`);
    from = to;
    yield;
  }
  return text;
}

function* takeList(scan: JsonScan): Steps<unknown[]> {
  const list: unknown[] = [];
  scan.enterArray();
  while (scan.nextItem()) {
    list.push(yield* takeValue(scan));
    if (scan.isDue()) yield;
  }
  return list;
}

function* takeMap(scan: JsonScan): Steps<object> {
  const map = {};
  scan.enterObject();
  while (scan.nextKey()) {
    const key = scan.keyText();
    if (key === undefined) throw new SyntaxError('a key is no valid string');
    const value = yield* takeValue(scan);
    // An assignment to `__proto__` would make no field.
    Object.defineProperty(map, key, { value, writable: true, enumerable: true, configurable: true });
    if (scan.isDue()) yield;
  }
  return map;
}
