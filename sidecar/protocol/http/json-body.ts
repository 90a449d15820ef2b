// Parses the JSON body of a tool call. It also detects duplicate keys, because the tool server might resolve them
// differently.

import { isUtf8 } from 'node:buffer';
import { foldKey } from '../../../core/call/arguments.ts';
import { runToCompletion, type Steps } from '../../../lib/runtime/slices.ts';
import { JsonScan, type JsonVisitor } from '../json/json-scan.ts';
import { decodeString } from '../json/json-tokens.ts';
import { parseValue } from '../json/json-value.ts';

export type JsonBody = {
  readonly value: unknown;
  /**
   * The depth of the outermost object that has a duplicate key, ignoring case. The top-level object has depth 1.
   * Infinity if there are no duplicates.
   */
  readonly repeatDepth: number;
  /** Gives access to details that `value` loses, such as the digits of a large number. Read with `scan.again()`. */
  readonly scan: JsonScan;
};

/**
 * Matches unsupported charsets. For example, some servers decode UTF-7, in which plain ASCII bytes can encode different
 * letters.
 */
export const OTHER_CHARSET = /charset\s*=(?!\s*"?(?:utf-?8|us-ascii|iso-8859-1|latin-?1|windows-1252)\b)/i;

/** Maximum number of keys in a body. Each takes microseconds to compare and build, which blocks all other calls. */
export const MAX_KEYS = 50_000;

/**
 * Parses a body. Returns undefined unless the bytes are one JSON document in UTF-8, within MAX_KEYS and the bounds of
 * `JsonScan`. Never throws.
 */
export function readJson(bytes: Buffer): JsonBody | undefined {
  return runToCompletion(readJsonInSteps(new JsonScan(bytes)));
}

/** Like `readJson`, but in steps. `scan` must not have been read yet. */
export function* readJsonInSteps(scan: JsonScan): Steps<JsonBody | undefined> {
  const { bytes } = scan;
  if (!isUtf8(bytes)) return undefined;
  const keys = new RepeatedKeys(bytes);
  yield* scan.walkInSteps(keys);
  if (!scan.atEnd() || keys.count > MAX_KEYS) return undefined;
  try {
    return { value: yield* parseValue(scan.again()), repeatDepth: keys.depth, scan };
  } catch {
    return undefined;
  }
}

/** Whether a body with this start could be a JSON object or list, in any Unicode encoding. */
export function mayBeJson(start: Buffer): boolean {
  return /^[\s\0\xef\xbb\xbf\xfe\xff]*(?:[[{]|$)/.test(start.toString('latin1', 0, 64));
}

class RepeatedKeys implements JsonVisitor {
  depth = Number.POSITIVE_INFINITY;
  count = 0;
  readonly #bytes: Buffer;
  /** The keys seen so far in each open container. An entry is undefined until its container's first key. */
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
