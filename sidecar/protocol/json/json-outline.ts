// Indexes the long parts of a large JSON document, in steps. With this outline, a scan can skip any value quickly.

import type { Steps } from '../../../lib/runtime/slices.ts';
import { ItemList, type RunAt } from './item-list.ts';
import { JsonScan, type KnownParts, type LongPart, MAX_DEPTH } from './json-scan.ts';
import {
  digitsEnd,
  integerRun,
  isEscaped,
  MALFORMED,
  scalarEnd,
  spaceEnd,
  stringEnd,
} from './json-tokens.ts';
import type { RunFinder, RunStart } from './known-runs.ts';

export type JsonOutline = KnownParts & {
  /** The runs of items already seen in earlier documents, in order. */
  readonly runs: readonly RunAt[];
};

/** Bytes processed per step. The slowest kind of input takes a third of a millisecond per step. */
export const STEP_BYTES = 16 * 1_024;

/**
 * The minimum document size for building an outline. Smaller documents are read in one step, usually in 0.05 ms and at
 * most in 2 ms, and an outline would add a third to that.
 */
const MIN_OUTLINED_BYTES = 256 * 1_024;

/** Below this size, building an outline costs more than skipping known runs saves. */
const MIN_RECOGNIZED_BYTES = 64 * 1_024;

/**
 * New strings of at least this size are also listed in the outline, so that a scan need not search for their end again.
 */
const MIN_LISTED_BYTES = 1_024;

const SPACE = 0x20;
const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const UPPER_E = 0x45;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const LOWER_E = 0x65;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

/** An outline is cached for as long as its document exists. */
const outlines = new WeakMap<Buffer, JsonOutline>();

/**
 * Creates a scan of a whole document, and builds an outline if the document is large. The bytes must not change
 * afterwards. If `toFinder` is given and the document has at least `minBytes`, content seen in earlier documents is not
 * rescanned.
 */
export function* scanOf(
  bytes: Buffer,
  toFinder?: () => RunFinder,
  minBytes = MIN_RECOGNIZED_BYTES,
): Steps<JsonScan> {
  if (bytes.length < (toFinder ? minBytes : MIN_OUTLINED_BYTES)) return new JsonScan(bytes);
  outlines.set(bytes, yield* outlineOf(bytes, STEP_BYTES, toFinder?.()));
  return scanAgain(bytes);
}

/** The runs that `scanOf` has recognized in this same buffer. */
export function runsOf(bytes: Buffer): readonly RunAt[] {
  return outlines.get(bytes)?.runs ?? [];
}

/** Creates a scan synchronously. It reuses the outline that `scanOf` made for this same buffer, if there is one. */
export function scanAgain(bytes: Buffer): JsonScan {
  return new JsonScan(bytes, 0, bytes.length, outlines.get(bytes));
}

/** Builds the outline of any bytes. Accepts the same grammar as `JsonScan`. */
export function outlineOf(bytes: Buffer, stepBytes = STEP_BYTES, finder?: RunFinder): Steps<JsonOutline> {
  return new Outliner(bytes, stepBytes, finder && new ItemList(finder, bytes.length)).read();
}

type Expected = 'value' | 'first item' | 'key' | 'first key' | 'colon' | 'comma' | 'nothing';

type OpenContainer = {
  readonly start: number;
  readonly closer: number;
  readonly element: 'key' | 'value';
  readonly valuesBefore: number;
};

class Outliner {
  readonly #bytes: Buffer;
  readonly #stepBytes: number;
  readonly #parts = new Map<number, LongPart>();
  readonly #open: OpenContainer[] = [];
  readonly #list: ItemList | undefined;
  /** The new item that is being read, with its long parts so far. */
  #item:
    | { readonly place: RunStart; readonly valuesBefore: number; readonly parts: [number, LongPart][] }
    | undefined;
  #pos: number;
  #values = 0;
  #expected: Expected = 'value';

  constructor(bytes: Buffer, stepBytes: number, list: ItemList | undefined) {
    this.#bytes = bytes;
    this.#list = list;
    this.#pos = new JsonScan(bytes).pos;
    this.#stepBytes = stepBytes;
  }

  *read(): Steps<JsonOutline> {
    while (this.#expected !== 'nothing') {
      if (this.#consumeShortTokens()) {
        const start = this.#pos;
        const end = yield* this.#longTokenEnd(start);
        const isPart = end === MALFORMED ? (this.#bytes[start] ?? 0) > SPACE : end - start > 1;
        if (isPart) this.#addPart(start, end, 1);
        this.#consume(end);
      }
      yield;
    }
    const list = this.#list;
    if (list !== undefined) yield* list.cacheRuns();
    return { stepBytes: this.#stepBytes, parts: this.#parts, items: list?.items, runs: list?.runs ?? [] };
  }

  /** Runs one step. Returns true if it stopped at a token that may be long. */
  #consumeShortTokens(): boolean {
    // A native search runs to the end of its buffer, so limit it to one step's bytes.
    const window = this.#bytes.subarray(0, this.#pos + this.#stepBytes);
    const first = this.#pos;
    while (this.#expected !== 'nothing') {
      if (this.#item === undefined && this.#consumeKnownRun()) return false;
      if (this.#consumeIntegers(window)) continue;
      const end = tokenEnd(window, this.#pos);
      if (end >= window.length) return this.#pos === first;
      if (end - this.#pos >= MIN_LISTED_BYTES && window[this.#pos] === QUOTE)
        this.#parts.set(this.#pos, { end, values: 1, isTooDeep: false });
      this.#consume(end);
    }
    return false;
  }

  /** Consumes a run of token ids at once, because each would otherwise pass through the state machine twice. Returns false if there is none. */
  #consumeIntegers(window: Buffer): boolean {
    const byte = window[this.#pos] ?? 0;
    if (byte < ZERO || byte > NINE || this.#expected !== 'value' || this.#open.at(-1)?.element !== 'value')
      return false;
    const { count, end } = integerRun(window, this.#pos, window.length);
    this.#values += count;
    this.#pos = end;
    return count > 0;
  }

  /** At the start of an item, consumes a known run and returns true, or else opens a new item. */
  #consumeKnownRun(): boolean {
    const list = this.#list;
    if (list === undefined || list.isFull || !this.#isAtItem()) return false;
    const place = { bytes: this.#bytes, start: this.#pos, depth: this.#open.length };
    const run = list.recognize(place);
    if (run === undefined) {
      this.#item = { place, valuesBefore: this.#values, parts: [] };
      return false;
    }
    for (const item of run.items) {
      while (!startsItem(this.#bytes[this.#pos])) this.#pos += 1;
      const from = this.#pos;
      list.items.set(from, item);
      for (const [offset, part] of item.parts)
        this.#parts.set(from + offset, { ...part, end: from + part.end });
      this.#values += item.values;
      this.#pos += item.bytes;
    }
    this.#expected = 'comma';
    return true;
  }

  #isAtItem(): boolean {
    const open = this.#open;
    const isField = open[0]?.element === 'key' && open.length === (open[1]?.element === 'value' ? 2 : 1);
    const isValue = this.#expected === 'value' || this.#expected === 'first item';
    return isField && isValue && startsItem(this.#bytes[this.#pos]);
  }

  /** Called after each value. */
  #closeItem(end: number): void {
    if (this.#item?.place.depth !== this.#open.length) return;
    const { place, valuesBefore, parts } = this.#item;
    this.#list?.add(place, { bytes: end - place.start, values: this.#values - valuesBefore, parts });
    this.#item = undefined;
  }

  #addPart(start: number, end: number, values: number): void {
    this.#parts.set(start, { end, values, isTooDeep: false });
    const from = this.#item?.place.start ?? 0;
    this.#item?.parts.push([start - from, { end: end - from, values, isTooDeep: false }]);
  }

  *#longTokenEnd(start: number): Steps<number> {
    const bytes = this.#bytes;
    const byte = bytes[start] ?? 0;
    if (byte === QUOTE) return yield* this.#stringEnd(start + 1);
    if (byte === MINUS || (byte >= ZERO && byte <= NINE)) return yield* this.#numberEnd(start);
    return byte <= SPACE ? yield* this.#runEnd(spaceEnd, start) : tokenEnd(bytes, start);
  }

  *#stringEnd(start: number): Steps<number> {
    const bytes = this.#bytes;
    for (let from = start; from < bytes.length;) {
      const window = bytes.subarray(0, from + this.#stepBytes);
      const quote = stringEnd(window, from, window.length);
      if (quote !== MALFORMED) return quote + 1;
      from = isEscaped(bytes, from, window.length) ? window.length + 1 : window.length;
      yield;
    }
    return MALFORMED;
  }

  *#numberEnd(start: number): Steps<number> {
    const bytes = this.#bytes;
    const first = bytes[start] === MINUS ? start + 1 : start;
    let end = yield* this.#runEnd(digitsEnd, first);
    if (bytes[first] === ZERO && end > first + 1) return MALFORMED;
    if (bytes[end] === DOT) end = yield* this.#runEnd(digitsEnd, end + 1);
    if (bytes[end] !== LOWER_E && bytes[end] !== UPPER_E) return end;
    const hasSign = bytes[end + 1] === PLUS || bytes[end + 1] === MINUS;
    return yield* this.#runEnd(digitsEnd, hasSign ? end + 2 : end + 1);
  }

  /** Returns the offset after a sequence of bytes that `endOf` accepts, or MALFORMED if the sequence is empty. */
  *#runEnd(endOf: typeof spaceEnd, start: number): Steps<number> {
    for (let from = start; ; from += this.#stepBytes) {
      const found = endOf(this.#bytes, from, Math.min(from + this.#stepBytes, this.#bytes.length));
      const end = found === MALFORMED ? from : found;
      if (end < from + this.#stepBytes) return end > start ? end : MALFORMED;
      yield;
    }
  }

  /** Consumes the next token, which ends at `end`. */
  #consume(end: number): void {
    const byte = this.#bytes[this.#pos] ?? 0;
    const next = end >= MALFORMED ? undefined : this.#expectedAfter(byte, end);
    if (next === undefined) this.#fail(false);
    else this.#expected = next;
    if (next === 'comma') this.#closeItem(end);
    this.#pos = end;
  }

  /** Returns the token kind expected after this token; undefined if the token is not valid here. */
  #expectedAfter(byte: number, end: number): Expected | undefined {
    const expected = this.#expected;
    if (byte <= SPACE) return expected;
    switch (expected) {
      case 'comma':
        return byte === COMMA ? this.#open.at(-1)?.element : this.#close(byte, end);
      case 'colon':
        return byte === COLON ? 'value' : undefined;
      case 'key':
        return byte === QUOTE ? 'colon' : undefined;
      case 'first key':
        return byte === QUOTE ? 'colon' : this.#close(byte, end);
      case 'first item':
        return this.#close(byte, end) ?? this.#value(byte);
      default:
        return this.#value(byte);
    }
  }

  #value(byte: number): Expected | undefined {
    if (byte !== OPEN_ARRAY && byte !== OPEN_OBJECT) {
      if (isPunctuation(byte)) return undefined;
      this.#values += 1;
      return 'comma';
    }
    if (this.#open.length === MAX_DEPTH) {
      this.#fail(true);
      return 'nothing';
    }
    const isArray = byte === OPEN_ARRAY;
    this.#open.push({
      start: this.#pos,
      closer: isArray ? CLOSE_ARRAY : CLOSE_OBJECT,
      element: isArray ? 'value' : 'key',
      valuesBefore: this.#values,
    });
    this.#values += 1;
    return isArray ? 'first item' : 'first key';
  }

  #close(byte: number, end: number): Expected | undefined {
    const container = this.#open.at(-1);
    if (container?.closer !== byte) return undefined;
    this.#open.pop();
    const { start, valuesBefore } = container;
    if (end - start > this.#stepBytes) this.#addPart(start, end, this.#values - valuesBefore);
    return 'comma';
  }

  #fail(isTooDeep: boolean): void {
    // Count the same way as `JsonScan`, which increments the count before it notices that a value is missing.
    const values = this.#expected === 'comma' ? this.#values : this.#values + 1;
    for (const { start, valuesBefore } of this.#open)
      this.#parts.set(start, { end: MALFORMED, values: values - valuesBefore, isTooDeep });
    this.#expected = 'nothing';
  }
}

/**
 * Returns the offset after the token or whitespace at `start`. Returns MALFORMED or a larger value if there is no valid
 * token.
 */
function tokenEnd(bytes: Buffer, start: number): number {
  const byte = bytes[start] ?? 0;
  if (byte === QUOTE) return stringEnd(bytes, start + 1, bytes.length) + 1;
  if (isPunctuation(byte)) return start + 1;
  const end = byte <= SPACE ? spaceEnd(bytes, start, bytes.length) : scalarEnd(bytes, start, bytes.length);
  return end > start ? end : MALFORMED;
}

function startsItem(byte: number | undefined): boolean {
  return byte === OPEN_OBJECT || byte === QUOTE;
}

function isPunctuation(byte: number): boolean {
  const isBracket =
    byte === OPEN_ARRAY || byte === CLOSE_ARRAY || byte === OPEN_OBJECT || byte === CLOSE_OBJECT;
  return isBracket || byte === COMMA || byte === COLON;
}
