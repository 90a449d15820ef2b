// A cursor over one complete JSON document. The caller enters the objects that it knows, and reads the fields that it
// needs. Everything else is skipped, so allocation does not grow with the document.

import type { Steps } from '../../../lib/runtime/slices.ts';
import { type JsonKeyTable, LOOK_ALIKE } from './json-keys.ts';
import {
  decodeString,
  integerRun,
  MALFORMED,
  numberIn,
  scalarEnd,
  spaceEnd,
  stringEnd,
} from './json-tokens.ts';

/** Maximum nesting depth. */
export const MAX_DEPTH = 64;
/** Longer numbers are not read. No real count is that long. */
export const MAX_NUMBER_BYTES = 64;
/** Maximum number of values in a document. No prompt has that many, and skipping them would block all other calls. */
const MAX_VALUES = 250_000;
/**
 * Maximum number of consecutive numbers. Skipping this many takes about 20 ms. Such numbers are token ids, and a
 * request may have 300,000 or more.
 */
const MAX_NUMBERS = 2_000_000;
/** Returned by `peek` at the end of the input. */
export const END = -1;

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const LOWER_F = 0x66;
const LOWER_T = 0x74;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

const NOT_JSON = 'the body must be a well-formed JSON object';
const TOO_MANY = `the body must not contain more than ${MAX_VALUES} values`;
const TOO_MANY_NUMBERS = `the body must not contain more than ${MAX_NUMBERS} numbers`;
const TOO_DEEP = `the body must not nest deeper than ${MAX_DEPTH} levels`;

/**
 * Receives the tokens that `walk` visits. Offsets refer to the scanned bytes. The offsets of keys and strings exclude
 * the quotes.
 */
export interface JsonVisitor {
  /** The key of the value that comes next. */
  key(start: number, end: number): void;
  string(start: number, end: number): void;
  /** Called when a container opens; `start` is the offset of its bracket. */
  open(start: number): void;
  /** Called when a container closes; `end` is the offset after its bracket. */
  close(end: number): void;
  /**
   * Called when an item starts. Return true to skip its tokens. Otherwise the tokens are visited, and then `learn` is
   * called.
   */
  recall?(item: Item, start: number): boolean;
  learn?(item: Item): void;
}

/** A string, a number, a container or a run of whitespace. */
export type LongPart = {
  /** The offset after the part; MALFORMED if it contains a syntax error. */
  readonly end: number;
  /** The number of values in the part, including itself, up to any error. */
  readonly values: number;
  /** Whether the error is nesting deeper than MAX_DEPTH. */
  readonly isTooDeep: boolean;
};

/**
 * A well-formed object or string that is a top-level field, or an element of a top-level array. Documents share an
 * `Item` only if its bytes are identical, so readers may cache results in a WeakMap keyed by item.
 */
export type Item = {
  readonly bytes: number;
  /** The number of values in the item, including itself. */
  readonly values: number;
  /** The item's long parts, with offsets relative to its start. */
  readonly parts: readonly (readonly [start: number, part: LongPart])[];
};

/** The subset of `JsonOutline` that a scan uses. */
export type KnownParts = {
  /** Every part longer than this is listed, up to the first syntax error. */
  readonly stepBytes: number;
  /** The long parts, by start offset. */
  readonly parts: ReadonlyMap<number, LongPart>;
  /** The items by start offset; undefined unless the outline was made with a finder. */
  readonly items: ReadonlyMap<number, Item> | undefined;
};

/**
 * Reads JSON (RFC 8259) from `bytes[start, end)`. A leading byte order mark is skipped.
 *
 * It makes one pass, in linear time, with nesting bounded by MAX_DEPTH. The grammar is checked everywhere except inside
 * skipped strings. Escapes, control characters and UTF-8 are checked only in strings that are read. After the first
 * problem, each method returns false, undefined or END, so the caller can check `problem` once at the end. A document
 * is well formed if `atEnd()` is true.
 *
 * With an outline the results are the same, and no method except `walk` takes longer than a step. Loops over elements
 * should then yield when `isDue()`.
 */
export class JsonScan {
  readonly bytes: Buffer;
  readonly outline: KnownParts | undefined;
  /** Offset of the next byte to read. */
  pos: number;
  /** The first error, as one sentence that never quotes the document. */
  problem: string | undefined = undefined;
  /** The number of values skipped or walked so far. */
  values = 0;
  private readonly end: number;
  private depth = 0;
  private numbers = 0;
  /** True between an opening bracket and the first element. */
  private fresh = false;
  private keyFrom = 0;
  private keyTo = 0;
  private visitor: JsonVisitor | undefined = undefined;
  private pauseAt: number;

  constructor(bytes: Buffer, start = 0, end: number = bytes.length, outline?: KnownParts) {
    this.bytes = bytes;
    this.end = end;
    this.outline = outline;
    this.pauseAt = outline === undefined ? MALFORMED : start + outline.stepBytes;
    this.pos = hasByteOrderMark(bytes, start, end) ? start + 3 : start;
  }

  /** A new scan of the same bytes, or of one value in them. */
  again(start = 0, end = this.end): JsonScan {
    return new JsonScan(this.bytes, start, end, this.outline);
  }

  /** Records the first problem and ends the scan. Returns false. */
  fail(problem: string): false {
    this.problem ??= problem;
    this.pos = this.end;
    return false;
  }

  /** The next byte that is not whitespace, without consuming it; END if nothing is left. */
  peek(): number {
    const { bytes, pos, end } = this;
    const byte = pos < end ? (bytes[pos] ?? END) : END;
    if (byte > SPACE) return byte;
    this.pos = this.spaceEnd(pos);
    return this.pos < end ? (bytes[this.pos] ?? END) : END;
  }

  /** Whether the container at the current position has no elements. Call `peek` first. */
  isEmpty(): boolean {
    const byte = this.bytes[this.spaceEnd(this.pos + 1)];
    return byte === (this.bytes[this.pos] === OPEN_ARRAY ? CLOSE_ARRAY : CLOSE_OBJECT);
  }

  /**
   * Whether the caller should yield. Returns true each time another `stepBytes` bytes have been consumed. Always
   * returns false if the scan has no outline.
   */
  isDue(): boolean {
    if (this.pos < this.pauseAt || this.outline === undefined) return false;
    this.pauseAt = this.pos + this.outline.stepBytes;
    return true;
  }

  /** Whether the next value is a well-formed container that is too long to read in one step. */
  isLongContainer(): boolean {
    const first = this.peek();
    const part = first === OPEN_ARRAY || first === OPEN_OBJECT ? this.partAt(this.pos) : undefined;
    return part !== undefined && part.end !== MALFORMED && this.values + part.values <= MAX_VALUES;
  }

  /** Consumes the `{` of an object. Iterate its members with `nextKey`. */
  enterObject(): boolean {
    return this.enter(OPEN_OBJECT);
  }

  /** Consumes the `[` of an array. Iterate its items with `nextItem`. */
  enterArray(): boolean {
    return this.enter(OPEN_ARRAY);
  }

  /**
   * Consumes a key and its colon, so that the value is next. After the last member, consumes the `}` and returns false.
   */
  nextKey(): boolean {
    return this.nextElement(CLOSE_OBJECT) && this.consumeKey();
  }

  /** Advances to the next item. After the last one, consumes the `]` and returns false. */
  nextItem(): boolean {
    return this.nextElement(CLOSE_ARRAY);
  }

  /** The index of the last consumed key in the table, or NO_KEY. A look-alike key fails the scan. */
  keyIn(table: JsonKeyTable): number {
    const index = table.find(this.bytes, this.keyFrom, this.keyTo);
    if (index === LOOK_ALIKE) this.fail(`field names must be spelled exactly, ${table.spelling}`);
    return index;
  }

  /** The text of the last consumed key; undefined if it is not a valid string. */
  keyText(): string | undefined {
    return decodeString(this.bytes, this.keyFrom, this.keyTo);
  }

  /** Consumes one value. Returns its text if it is a valid string of at most `maxBytes` bytes in the document. */
  readString(maxBytes: number): string | undefined {
    const isString = this.peek() === QUOTE;
    const start = this.pos + 1;
    if (!this.skip() || !isString || this.pos - 1 - start > maxBytes) return undefined;
    return decodeString(this.bytes, start, this.pos - 1);
  }

  /** Consumes one value. Returns the value if it is a number no longer than MAX_NUMBER_BYTES. */
  readNumber(): number | undefined {
    const first = this.peek();
    const start = this.pos;
    const isNumber = first <= NINE && first !== QUOTE;
    if (!this.skip() || !isNumber || this.pos - start > MAX_NUMBER_BYTES) return undefined;
    return numberIn(this.bytes, start, this.pos);
  }

  /** Consumes one value. Returns it if it is true or false. */
  readBoolean(): boolean | undefined {
    const first = this.peek();
    if (!this.skip()) return undefined;
    return first === LOWER_T ? true : first === LOWER_F ? false : undefined;
  }

  /** Consumes one value of any kind. */
  skip(): boolean {
    const item = this.peekItem();
    return item === undefined ? this.walk(undefined) : this.pass(item, item.values);
  }

  /** Returns the next value if it is an indexed item and skipping it would not exceed MAX_VALUES. */
  peekItem(): Item | undefined {
    const items = this.outline?.items;
    const item = items === undefined || this.peek() === END ? undefined : items.get(this.pos);
    return item !== undefined && this.values + item.values <= MAX_VALUES ? item : undefined;
  }

  /** Skips the item returned by `peekItem`, and adds `values` to the value count. */
  pass(item: Item, values: number): true {
    this.pos += item.bytes;
    this.values += values;
    return true;
  }

  /** Consumes consecutive numbers in an array, until a yield is due. Returns how many. */
  skipNumbers(): number {
    const { bytes, end } = this;
    let pos = this.peek() === END ? end : this.pos;
    const run = integerRun(bytes, pos, Math.min(end, this.pauseAt));
    let { count } = run;
    // The scan stays before the run's last comma, unless another number follows.
    if (count > 0) pos = run.end - 1;
    let next = count > 0 ? this.spaceEnd(run.end) : pos;
    while (isNumber(bytes[next])) {
      count += 1;
      pos = this.spaceEnd(this.partAt(next)?.end ?? scalarEnd(bytes, next, end));
      if (bytes[pos] !== COMMA || this.numbers + count > MAX_NUMBERS || pos >= this.pauseAt) break;
      next = this.spaceEnd(pos + 1);
    }
    this.pos = pos;
    this.numbers += count;
    if (pos > end) this.fail(NOT_JSON);
    if (this.numbers > MAX_NUMBERS) this.fail(TOO_MANY_NUMBERS);
    return count;
  }

  /** Consumes one value of any kind, and reports its tokens to the visitor. */
  walk(visitor: JsonVisitor | undefined): boolean {
    this.visitor = visitor;
    const start = this.spaceEnd(this.pos);
    const part = this.partAt(start);
    this.pos = part === undefined ? this.valueEnd(start, this.depth) : this.longValueEnd(start, part);
    return this.pos <= this.end ? this.problem === undefined : this.fail(NOT_JSON);
  }

  /** Like `walk`, but in steps. */
  *walkInSteps(visitor: JsonVisitor): Steps {
    const steps = this.walkIfShort(visitor);
    if (steps !== undefined) yield* steps;
  }

  /**
   * Consumes the next value if it is short or the visitor has it cached. Otherwise, returns the steps that consume it.
   * This method is not a generator, because creating one for each cached message would cost more than the rest of the
   * walk.
   */
  private walkIfShort(visitor: JsonVisitor): Steps | undefined {
    const item = this.peekItem();
    if (item !== undefined && visitor.recall?.(item, this.pos)) this.pass(item, item.values);
    else if (item !== undefined) return this.walkNewItem(item, visitor);
    else if (this.isLongContainer() || this.isItemList()) return this.walkElements(visitor, undefined);
    else this.walk(visitor);
    return undefined;
  }

  private *walkNewItem(item: Item, visitor: JsonVisitor): Steps {
    if (this.isLongContainer()) yield* this.walkElements(visitor, undefined);
    else this.walk(visitor);
    visitor.learn?.(item);
  }

  private isItemList(): boolean {
    return this.bytes[this.pos] === OPEN_ARRAY && this.outline?.items?.has(this.pos + 1) === true;
  }

  /**
   * Walks the array or long container at the current position, in steps. Call `peek` first. Appends each element's
   * start and end to `bounds`.
   */
  *walkElements(visitor: JsonVisitor, bounds: number[] | undefined): Steps {
    const isArray = this.bytes[this.pos] === OPEN_ARRAY;
    this.values += 1;
    if (this.values > MAX_VALUES) this.fail(TOO_MANY);
    visitor.open(this.pos);
    this.enter(isArray ? OPEN_ARRAY : OPEN_OBJECT);
    while (isArray ? this.nextItem() : this.nextKey()) {
      if (!isArray) visitor.key(this.keyFrom, this.keyTo);
      this.peek();
      const start = this.pos;
      const steps = this.walkIfShort(visitor);
      if (steps !== undefined) yield* steps;
      bounds?.push(start, this.pos);
      if (this.isDue()) yield;
    }
    visitor.close(this.pos);
  }

  /** Whether the scan succeeded and only whitespace remains. Trailing content fails the scan. */
  atEnd(): boolean {
    if (this.peek() !== END) this.fail(NOT_JSON);
    return this.problem === undefined;
  }

  // The methods below keep the position in local variables, which is twice as fast as using a field. They terminate on
  // any input, because the returned offset never moves backwards and never exceeds MALFORMED.

  private valueEnd(pos: number, depth: number): number {
    this.values += 1;
    if (this.values > MAX_VALUES) {
      this.fail(TOO_MANY);
      return MALFORMED;
    }
    const byte = this.bytes[pos];
    if (byte === QUOTE) return this.stringEnd(pos);
    if (byte === OPEN_OBJECT) return this.objectEnd(pos, depth + 1);
    if (byte === OPEN_ARRAY) return this.arrayEnd(pos, depth + 1);
    return scalarEnd(this.bytes, pos, this.end);
  }

  private longValueEnd(start: number, { end, values, isTooDeep }: LongPart): number {
    const isWhole = end !== MALFORMED && this.values + values <= MAX_VALUES;
    const byte = this.bytes[start];
    if (isWhole && this.visitor !== undefined && (byte === OPEN_ARRAY || byte === OPEN_OBJECT))
      return this.valueEnd(start, this.depth);
    this.values += values;
    if (this.values > MAX_VALUES) this.fail(TOO_MANY);
    if (isTooDeep) this.fail(TOO_DEEP);
    if (isWhole && byte === QUOTE) this.visitor?.string(start + 1, end - 1);
    return isWhole ? end : MALFORMED;
  }

  private partAt(start: number): LongPart | undefined {
    return this.outline?.parts.get(start);
  }

  private stringEnd(pos: number): number {
    const end = this.partAt(pos)?.end ?? MALFORMED;
    const quote = end === MALFORMED ? stringEnd(this.bytes, pos + 1, this.end) : end - 1;
    this.visitor?.string(pos + 1, quote);
    return quote + 1;
  }

  private arrayEnd(start: number, depth: number): number {
    if (depth > MAX_DEPTH) return this.failDeep();
    const { bytes, visitor } = this;
    visitor?.open(start);
    let pos = this.spaceEnd(start + 1);
    if (bytes[pos] !== CLOSE_ARRAY) {
      for (;;) {
        pos = this.spaceEnd(this.valueEnd(pos, depth));
        if (bytes[pos] !== COMMA) break;
        pos = this.spaceEnd(pos + 1);
      }
      if (bytes[pos] !== CLOSE_ARRAY) return MALFORMED;
    }
    visitor?.close(pos + 1);
    return pos + 1;
  }

  private objectEnd(start: number, depth: number): number {
    if (depth > MAX_DEPTH) return this.failDeep();
    const { bytes, visitor } = this;
    visitor?.open(start);
    let pos = this.spaceEnd(start + 1);
    if (bytes[pos] !== CLOSE_OBJECT) {
      for (;;) {
        pos = this.spaceEnd(this.valueEnd(this.keyEnd(pos), depth));
        if (bytes[pos] !== COMMA) break;
        pos = this.spaceEnd(pos + 1);
      }
      if (bytes[pos] !== CLOSE_OBJECT) return MALFORMED;
    }
    visitor?.close(pos + 1);
    return pos + 1;
  }

  private keyEnd(pos: number): number {
    if (this.bytes[pos] !== QUOTE) return MALFORMED;
    const quote = stringEnd(this.bytes, pos + 1, this.end);
    this.visitor?.key(pos + 1, quote);
    const colon = this.spaceEnd(quote + 1);
    return this.bytes[colon] === COLON ? this.spaceEnd(colon + 1) : this.end + 1;
  }

  private spaceEnd(start: number): number {
    const byte = this.bytes[start] ?? 0;
    return byte > SPACE ? start : (this.partAt(start)?.end ?? spaceEnd(this.bytes, start, this.end));
  }

  private failDeep(): number {
    this.fail(TOO_DEEP);
    return MALFORMED;
  }

  private consume(byte: number): boolean {
    const isNext = this.pos < this.end && this.bytes[this.pos] === byte;
    if (!isNext && this.peek() !== byte) return this.fail(NOT_JSON);
    this.pos += 1;
    return true;
  }

  private enter(bracket: number): boolean {
    this.fresh = true;
    if (!this.consume(bracket)) return false;
    if (this.depth === MAX_DEPTH) return this.fail(TOO_DEEP);
    this.depth += 1;
    return true;
  }

  private nextElement(closer: number): boolean {
    const byte = this.peek();
    const fresh = this.fresh;
    this.fresh = false;
    if (byte === closer) {
      this.pos += 1;
      this.depth -= 1;
      return false;
    }
    if (fresh) return true;
    this.pos += 1;
    return byte === COMMA || this.fail(NOT_JSON);
  }

  private consumeKey(): boolean {
    if (!this.consume(QUOTE)) return false;
    this.keyFrom = this.pos;
    const part = this.partAt(this.pos - 1);
    this.keyTo = part === undefined ? stringEnd(this.bytes, this.pos, this.end) : part.end - 1;
    this.pos = this.keyTo + 1;
    return this.consume(COLON);
  }
}

/** Whether a value with this first byte is a number. */
function isNumber(first = 0): boolean {
  return first === MINUS || (first >= ZERO && first <= NINE);
}

function hasByteOrderMark(bytes: Buffer, start: number, end: number): boolean {
  return end - start >= 3 && bytes[start] === 0xef && bytes[start + 1] === 0xbb && bytes[start + 2] === 0xbf;
}
