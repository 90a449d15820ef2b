// The JSON body of a tool call as plain data, with a note where its server could read other data from the same bytes.

import { isUtf8 } from 'node:buffer';
import { atOnce, type Steps } from '../../../runtime/slices.ts';
import { JsonScan, type JsonVisitor } from '../json/json-scan.ts';
import { decodeString } from '../json/json-tokens.ts';
import { takeValue } from '../json/json-value.ts';

export type JsonBody = {
  readonly value: unknown;
  /** Depth of the outermost object that has a key twice, in any letter case: 1 is the body itself. Infinity where none has. */
  readonly repeatDepth: number;
};

/** Each takes microseconds to compare and to build, in which no other call is served. */
export const MAX_KEYS = 50_000;

/** Undefined unless the bytes are one JSON document in UTF-8, within MAX_KEYS and the bounds of `JsonScan`. Never throws. */
export function readJson(bytes: Buffer): JsonBody | undefined {
  return atOnce(readJsonInSteps(new JsonScan(bytes)));
}

/** The same in steps, from a new scan of the bytes. */
export function* readJsonInSteps(scan: JsonScan): Steps<JsonBody | undefined> {
  const { bytes } = scan;
  if (!isUtf8(bytes)) return undefined;
  const keys = new RepeatedKeys(bytes);
  yield* scan.walkInSteps(keys);
  if (!scan.atEnd() || keys.count > MAX_KEYS) return undefined;
  try {
    return { value: yield* takeValue(scan.again()), repeatDepth: keys.depth };
  } catch {
    return undefined;
  }
}

/** A key as parsers see it that ignore letter case, such as Go's. To them a long s (U+017F) is an s. */
export function foldKey(key: string): string {
  return key.toUpperCase().toLowerCase();
}

/** Whether a body that begins so could be a JSON object or list, in any Unicode encoding. */
export function mayBeJson(start: Buffer): boolean {
  return /^[\s\0\xef\xbb\xbf\xfe\xff]*(?:[[{]|$)/.test(start.toString('latin1', 0, 64));
}

class RepeatedKeys implements JsonVisitor {
  depth = Number.POSITIVE_INFINITY;
  count = 0;
  readonly #bytes: Buffer;
  /** The keys of each open container; undefined before the first. */
  readonly #open: (Set<string> | undefined)[] = [];

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  key(start: number, end: number): void {
    if (++this.count > MAX_KEYS || end >= this.#bytes.length) return;
    const depth = this.#open.length;
    const keys = this.#open[depth - 1] ?? new Set();
    const key = foldKey(decodeString(this.#bytes, start, end) ?? '');
    if (keys.has(key)) this.depth = Math.min(this.depth, depth);
    this.#open[depth - 1] = keys.add(key);
  }

  string(): void {}

  open(): void {
    this.#open.push(undefined);
  }

  close(): void {
    this.#open.pop();
  }
}
