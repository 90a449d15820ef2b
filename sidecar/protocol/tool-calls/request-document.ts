// A request body that can be edited field by field. Unchanged values keep their original bytes, which preserves key
// order and number precision.

import { Digest, MAX_DIGESTED_BYTES } from '../json/digest.ts';
import { isMap, listOf, parseExactly } from '../json/json.ts';
import { consumeValue } from '../json/json-fields.ts';
import { scanAgain } from '../json/json-outline.ts';
import { JsonScan } from '../json/json-scan.ts';
import { hasText } from '../json/text-search.ts';
import { parseLazily } from './lazy-item.ts';

const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;

/** Maximum depth of an edit within a field. Deeper values are preserved or rewritten as a unit. */
const EDIT_DEPTH = 6;

/**
 * The minimum size of a field that is hashed. Shorter fields, such as a `tool_choice`, are cheaper to compare directly.
 */
const MIN_DIGESTED_BYTES = 64;

/**
 * A record of everything that was read from a document. If another document `matches` this record, code that reads only
 * these values produces the same result for it.
 */
export type DocumentReads = {
  /** The JSON of each field as latin1, or its digest; undefined if the field is absent. */
  readonly fields: readonly (readonly [name: string, content: Digest | string | undefined])[];
  readonly absentTexts: readonly string[];
};

export class RequestDocument {
  /** The body without any edits. */
  readonly original: Buffer;
  readonly #fields: Map<string, Buffer>;
  readonly #values = new Map<string, unknown>();
  /** What was read since `trackReads`. */
  #tracked: { readonly names: Set<string>; readonly absentTexts: Set<string> } | undefined;
  readonly #sources = new WeakMap<object, Buffer>();
  #isChanged = false;

  /** `body` is a JSON object that its endpoint has already parsed. */
  constructor(body: Buffer) {
    this.original = body;
    this.#fields = new Map(fieldsOf(scanAgain(body)));
  }

  /** Whether the original body contains this string. */
  includes(text: string): boolean {
    const isFound = hasText(this.original, text);
    // Stop tracking, because the caller will now read the history, which differs in every request.
    if (isFound) this.#tracked = undefined;
    this.#tracked?.absentTexts.add(text);
    return isFound;
  }

  /** Returns undefined if the field is absent. Do not mutate the result. */
  get(name: string): unknown {
    const bytes = this.#fields.get(name);
    this.#tracked?.names.add(name);
    if (bytes !== undefined && !this.#values.has(name)) this.#values.set(name, this.#parse(bytes));
    return this.#values.get(name);
  }

  /**
   * Sets a field, or removes it if `value` is undefined. Setting the same value, or an array of the same items, is a
   * no-op.
   */
  set(name: string, value: unknown): void {
    const given = this.get(name);
    if (isSame(given, value)) return;
    const kept = new Set(listOf(value));
    for (const item of [given].flat())
      if (isMap(item) && !kept.has(item)) this.#keepSources(item, this.#sources.get(item), EDIT_DEPTH);
    this.#isChanged = true;
    this.#tracked = undefined;
    this.#values.set(name, value);
    if (value === undefined) this.#fields.delete(name);
    else this.#fields.set(name, this.#write(value, EDIT_DEPTH));
  }

  /** Returns the original buffer if nothing was changed. */
  toBytes(): Buffer {
    return this.#isChanged ? toObject([...this.#fields]) : this.original;
  }

  /** Starts to track what is read, for `trackedReads`. */
  trackReads(): void {
    this.#tracked = { names: new Set(), absentTexts: new Set() };
  }

  /**
   * Returns the reads since `trackReads` was called. Returns undefined if the document was edited, `includes` found a
   * match, or a field is too large.
   */
  trackedReads(): DocumentReads | undefined {
    if (this.#tracked === undefined) return undefined;
    const { names, absentTexts } = this.#tracked;
    const read = Array.from(names, (name) => [name, this.#fields.get(name)] as const);
    if (read.some(([, bytes]) => bytes !== undefined && bytes.length > MAX_DIGESTED_BYTES)) return undefined;
    const toContent = (bytes: Buffer): Digest | string =>
      bytes.length < MIN_DIGESTED_BYTES ? bytes.toString('latin1') : new Digest(bytes);
    return {
      fields: read.map(([name, bytes]) => [name, bytes && toContent(bytes)]),
      absentTexts: [...absentTexts],
    };
  }

  /** Whether the reads recorded from another document would give the same results for this document. Parses nothing. */
  matches({ fields, absentTexts }: DocumentReads): boolean {
    for (const [name, content] of fields) if (!hasContent(this.#fields.get(name), content)) return false;
    return !absentTexts.some((text) => this.includes(text));
  }

  /** Parses `bytes`, which must be a slice of the body. */
  #parse(bytes: Buffer): unknown {
    const scan = scanAgain(this.original);
    const startOf = ({ byteOffset }: Buffer): number => byteOffset - this.original.byteOffset;
    const parse = (source: Buffer): unknown => {
      const item = parseLazily(scan.outline?.items?.get(startOf(source)), () => {
        const parsed = parseExactly(source.toString());
        // Keep the bytes of an item that only a lenient server can parse.
        return parsed === undefined ? {} : parsed;
      });
      if (isMap(item)) this.#sources.set(item, source);
      return item;
    };
    return bytes[0] === OPEN_ARRAY ? Array.from(itemsOf(scan.again(startOf(bytes))), parse) : parse(bytes);
  }

  /**
   * Records the original bytes of each object in a value that is being replaced. The new value may reuse those objects.
   */
  #keepSources(value: unknown, bytes: Buffer | undefined, depth: number): void {
    if (bytes === undefined || depth === 0) return;
    if (Array.isArray(value))
      for (const [at, item] of [...itemsOf(new JsonScan(bytes))].entries())
        this.#keepSources(value[at], item, depth - 1);
    if (!isMap(value) || bytes[0] !== OPEN_OBJECT) return;
    this.#sources.set(value, bytes);
    for (const [name, field] of new Map(fieldsOf(new JsonScan(bytes))))
      this.#keepSources(value[name], field, depth - 1);
  }

  #write(value: unknown, depth: number): Buffer {
    const source = isMap(value) && this.#sources.get(value);
    if (source) return source;
    const write = (inner: unknown): Buffer => this.#write(inner, depth - 1);
    if (depth > 0 && Array.isArray(value))
      return enclose(
        '[',
        value.map((item) => [write(item)]),
        ']',
      );
    // A large number (`RawNumber`) is an object without a prototype.
    if (depth === 0 || !isMap(value) || Object.getPrototypeOf(value) === null)
      return Buffer.from(JSON.stringify(value ?? null));
    const fields = Object.entries(value).filter(([, field]) => field !== undefined);
    return toObject(fields.map(([name, field]) => [name, write(field)]));
  }
}

function hasContent(bytes: Buffer | undefined, content: Digest | string | undefined): boolean {
  if (bytes === undefined || content === undefined) return bytes === content;
  if (typeof content !== 'string') return content.matches(bytes);
  return bytes.length === content.length && bytes.toString('latin1') === content;
}

/** Yields the name and the bytes of each field of the object at which the scan stands. */
export function* fieldsOf(scan: JsonScan): Generator<[string, Buffer]> {
  const { bytes } = scan;
  scan.enterObject();
  for (let start = scan.pos; scan.nextKey(); start = scan.pos)
    yield [
      String(parseExactly(bytes.toString('utf8', bytes.indexOf('"', start), scan.pos - 1))),
      consumeValue(scan),
    ];
}

/** Yields the bytes of each item of the array at which the scan stands. */
export function* itemsOf(scan: JsonScan): Generator<Buffer> {
  for (scan.enterArray(); scan.nextItem();) yield consumeValue(scan);
}

function toObject(fields: readonly [string, Buffer][]): Buffer {
  const members = fields.map(([name, value]) => [Buffer.from(`${JSON.stringify(name)}:`), value]);
  return enclose('{', members, '}');
}

/** Whether two values are identical, or are arrays of identical items. */
export function isSame(a: unknown, b: unknown): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return a.length === b.length && a.every((item, at) => item === b[at]);
}

function enclose(open: string, members: readonly Buffer[][], close: string): Buffer {
  const comma = Buffer.from(',');
  const inner = members.flatMap((member) => [comma, ...member]).slice(1);
  return Buffer.concat([Buffer.from(open), ...inner, Buffer.from(close)]);
}
