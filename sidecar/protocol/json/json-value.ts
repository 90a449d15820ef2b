// Parses JSON into plain data in steps. `JSON.parse` gets only short pieces, so it never blocks for long.

import type { Steps } from '../../../lib/runtime/slices.ts';
import type { JsonScan } from './json-scan.ts';
import { pieceEnd } from './json-tokens.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;

/** A list or a map that is being built. */
interface Container {
  /** Advances the scan to the value of the next element; false after the last. */
  next(): boolean;
  /** Adds elements from their JSON text, separated by commas. */
  addShort(json: string): void;
  /** Consumes and adds the next value. */
  parseLong(): Steps;
}

/**
 * Consumes one value of a well-formed document, with the same result as `JSON.parse`.
 * @throws Error if a string is invalid.
 */
export function* parseValue(scan: JsonScan): Steps<unknown> {
  if (scan.isLongContainer()) return yield* scan.peek() === OPEN_ARRAY ? parseList(scan) : parseMap(scan);
  const { bytes, pos: start, outline } = scan;
  scan.skip();
  if (bytes[start] !== QUOTE || !outline?.parts.has(start))
    return JSON.parse(bytes.toString('utf8', start, scan.pos));
  let text = '';
  for (let from = start + 1, end = scan.pos - 1; from < end;) {
    const to = pieceEnd(bytes, from, end, outline.stepBytes);
    text += JSON.parse(`"${bytes.toString('utf8', from, to)}"`);
    from = to;
    yield;
  }
  return text;
}

function* parseList(scan: JsonScan): Steps<unknown[]> {
  const list: unknown[] = [];
  scan.enterArray();
  yield* parseElements(scan, {
    next: () => scan.nextItem(),
    addShort: (json) => list.push(...JSON.parse(`[${json}]`)),
    *parseLong() {
      list.push(yield* parseValue(scan));
    },
  });
  return list;
}

function* parseMap(scan: JsonScan): Steps<object> {
  const map = {};
  // An assignment to `__proto__` would not create a field.
  const add = (key: string, value: unknown): void => {
    Object.defineProperty(map, key, { value, writable: true, enumerable: true, configurable: true });
  };
  scan.enterObject();
  yield* parseElements(scan, {
    next: () => scan.nextKey(),
    addShort: (json) => {
      for (const [key, value] of Object.entries(JSON.parse(`{${json}}`))) add(key, value);
    },
    *parseLong() {
      const key = scan.keyText();
      if (key === undefined) throw new SyntaxError('an object key is not a valid string');
      add(key, yield* parseValue(scan));
    },
  });
  return map;
}

/** Parses short elements in batches of one step each, because parsing them one by one is several times slower. */
function* parseElements(scan: JsonScan, container: Container): Steps {
  let from = scan.pos;
  let to = from;
  const addRun = (): void => {
    if (to > from) container.addShort(scan.bytes.toString('utf8', from, to));
  };
  while (container.next()) {
    scan.peek();
    const isLong = scan.outline?.parts.has(scan.pos);
    if (!isLong) {
      scan.skip();
      to = scan.pos;
      if (!scan.isDue()) continue;
    }
    addRun();
    if (isLong) yield* container.parseLong();
    // The next batch starts after the comma.
    scan.peek();
    from = scan.pos + 1;
    yield;
  }
  addRun();
}
