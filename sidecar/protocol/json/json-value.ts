// JSON as plain data, built in steps: `JSON.parse` is only given what is short.

import type { Steps } from '../../../runtime/slices.ts';
import type { JsonScan } from './json-scan.ts';
import { pieceEnd } from './json-tokens.ts';

const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;

/** A list or a map that is being built. */
interface Container {
  /** Makes the value of its next element the next of the scan; false after the last. */
  next(): boolean;
  /** Adds elements as they are written, with the commas between them. */
  addShort(json: string): void;
  /** Takes and adds the value that is next. */
  takeLong(): Steps;
}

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
  yield* takeElements(scan, {
    next: () => scan.nextItem(),
    addShort: (json) => list.push(...JSON.parse(`[${json}]`)),
    *takeLong() {
      list.push(yield* takeValue(scan));
    },
  });
  return list;
}

function* takeMap(scan: JsonScan): Steps<object> {
  const map = {};
  // An assignment to `__proto__` would make no field.
  const add = (key: string, value: unknown): void => {
    Object.defineProperty(map, key, { value, writable: true, enumerable: true, configurable: true });
  };
  scan.enterObject();
  yield* takeElements(scan, {
    next: () => scan.nextKey(),
    addShort: (json) => {
      for (const [key, value] of Object.entries(JSON.parse(`{${json}}`))) add(key, value);
    },
    *takeLong() {
      const key = scan.keyText();
      if (key === undefined) throw new SyntaxError('a key is no valid string');
      add(key, yield* takeValue(scan));
    },
  });
  return map;
}

/** Short elements are parsed a step at a time: one by one they cost several times as much. */
function* takeElements(scan: JsonScan, container: Container): Steps {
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
    if (isLong) yield* container.takeLong();
    // The next run begins behind the comma.
    scan.peek();
    from = scan.pos + 1;
    yield;
  }
  addRun();
}
