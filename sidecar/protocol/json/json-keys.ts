// Matches a JSON key against a few known names, by comparing bytes.

/** The key matches none of the names. */
export const NO_KEY = -1;
/** The key matches none of the names, but some parsers would treat it as one. */
export const LOOK_ALIKE = -2;

const UPPER_A = 0x41;
const UPPER_Z = 0x5a;
const CASE_BIT = 0x20;
const BACKSLASH = 0x5c;
const MAX_ASCII = 0x7f;
/** The length of a `\u` escape. A name of n letters that is fully escaped has 6n bytes. */
const ESCAPE_BYTES = 6;

/** Vercel's gateway adds this mixed-case field to APIs that otherwise use only lower-case fields. */
const FOREIGN_NAME = 'providerOptions';

type Candidate = { readonly index: number; readonly name: readonly number[] };
const NONE: readonly Candidate[] = [];
const NOTHING: Candidate = { index: NO_KEY, name: [] };

/**
 * A fixed set of ASCII names, no two of which differ in case alone.
 *
 * Parsers disagree about keys. Go's encoding/json, for example, reads `"Model"` as `model`, and a long s (U+017F) as an
 * s. Such a key is a LOOK_ALIKE, so that the caller can reject a body that the upstream might read differently. Keys
 * with escapes are decoded first.
 */
export class JsonKeyTable<Name extends string = string> {
  readonly names: readonly Name[];
  private readonly byLength: readonly (readonly Candidate[])[];
  /** The required spelling, for error messages. */
  readonly spelling: string;
  private readonly folded: readonly string[];

  constructor(names: readonly Name[]) {
    this.names = names;
    this.folded = names.map((name) => name.toLowerCase());
    this.byLength = groupByLength(names);
    const isLower = names.every((name, index) => name === this.folded[index] || name === FOREIGN_NAME);
    const exception = names.some((name) => name === FOREIGN_NAME) ? ` except ${FOREIGN_NAME}` : '';
    this.spelling = isLower ? `in lower case${exception}` : 'as defined by the API';
  }

  /** Matches the key in `[start, end)`, inside its quotes. Returns the name's index, NO_KEY or LOOK_ALIKE. */
  find(bytes: Buffer, start: number, end: number): number {
    const candidates = end - start < this.byLength.length ? (this.byLength[end - start] ?? NONE) : NONE;
    let isSuspect = false;
    for (let place = 0; place < candidates.length; place += 1) {
      const { index, name } = candidates[place] ?? NOTHING;
      const bits = differingBits(bytes, start, name);
      if (bits === 0) return index;
      isSuspect ||= bits === CASE_BIT;
    }
    if (end - start >= ESCAPE_BYTES * this.byLength.length) return NO_KEY;
    return isSuspect || isOdd(bytes, start, end) ? this.findDecoded(bytes, start, end) : NO_KEY;
  }

  /** Compares letter by letter without decoding the whole key, because a document may be full of such keys. */
  private findDecoded(bytes: Buffer, start: number, end: number): number {
    let folded = '';
    let exact = '';
    for (let pos = start; pos < end;) {
      const { unit, length } = unitAt(bytes, pos);
      // A lenient parser might still decode a broken escape.
      if (length === 0) return LOOK_ALIKE;
      const letter = fold(unit);
      if (letter > MAX_ASCII || folded.length + 1 >= this.byLength.length) return NO_KEY;
      exact += String.fromCharCode(unit);
      folded += String.fromCharCode(letter);
      pos += length;
    }
    const index = this.folded.indexOf(folded);
    return index === NO_KEY || exact === this.names[index] ? index : LOOK_ALIKE;
  }
}

/** Over a hundred tables are built at startup, so this avoids temporary allocations. */
function groupByLength(names: readonly string[]): (readonly Candidate[])[] {
  const groups: (readonly Candidate[])[] = [];
  names.forEach((name, index) => {
    while (groups.length <= name.length) groups.push(NONE);
    const candidate = { index, name: name.split('').map((letter) => letter.charCodeAt(0)) };
    groups[name.length] = (groups[name.length] ?? NONE).concat(candidate);
  });
  return groups;
}

/**
 * Compares the bytes at `start` with the name. Returns 0 if they are equal, CASE_BIT if they differ only in that bit,
 * and some other number otherwise.
 */
function differingBits(bytes: Buffer, start: number, name: readonly number[]): number {
  let bits = 0;
  // Compare from both ends. That halves the iterations, and quickly separates names with a common prefix.
  for (let low = 0, high = name.length - 1; low <= high; low += 1, high -= 1) {
    bits |= ((bytes[start + low] ?? 0) ^ (name[low] ?? 0)) | ((bytes[start + high] ?? 0) ^ (name[high] ?? 0));
    if ((bits | CASE_BIT) !== CASE_BIT) break;
  }
  return bits;
}

const LONG_S = 0x17f;
const KELVIN = 0x212a;
const LOWER_U = 0x75;
const LONG_S_BYTES = Buffer.from('\u017f');
const KELVIN_BYTES = Buffer.from('\u212a');

/** Single-letter escapes and the characters that they represent. */
const SHORT_ESCAPES: ReadonlyMap<number, number> = new Map(
  Object.entries({ '"': '"', '\\': '\\', '/': '/', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }).map(
    ([letter, unit]) => [letter.charCodeAt(0), unit.charCodeAt(0)],
  ),
);

/** A UTF-16 code unit and its encoded length in bytes, which is 0 for an invalid escape. */
type UnitAt = { readonly unit: number; readonly length: number };

function unitAt(bytes: Buffer, pos: number): UnitAt {
  const byte = bytes[pos] ?? 0;
  if (byte === BACKSLASH) return escapedAt(bytes, pos);
  if (byte <= MAX_ASCII) return { unit: byte, length: 1 };
  // Only these two non-ASCII letters fold to ASCII, so the others need no decoding.
  if (bytes.subarray(pos, pos + 2).equals(LONG_S_BYTES)) return { unit: LONG_S, length: 2 };
  if (bytes.subarray(pos, pos + 3).equals(KELVIN_BYTES)) return { unit: KELVIN, length: 3 };
  return { unit: byte, length: 1 };
}

function escapedAt(bytes: Buffer, pos: number): UnitAt {
  const letter = bytes[pos + 1] ?? 0;
  const unit = letter === LOWER_U ? hexAt(bytes, pos + 2) : SHORT_ESCAPES.get(letter);
  if (unit === undefined) return { unit: 0, length: 0 };
  return { unit, length: letter === LOWER_U ? ESCAPE_BYTES : 2 };
}

/** Parses four hexadecimal digits, or returns undefined if they are invalid. */
function hexAt(bytes: Buffer, pos: number): number | undefined {
  let value = 0;
  for (let at = pos; at < pos + 4; at += 1) {
    const digit = Number.parseInt(String.fromCharCode(bytes[at] ?? 0), 16);
    if (Number.isNaN(digit)) return undefined;
    value = value * 16 + digit;
  }
  return value;
}

/** Folds to lower case, including the two non-ASCII letters that parsers fold to ASCII. */
function fold(unit: number): number {
  if (unit === LONG_S) return 0x73;
  if (unit === KELVIN) return 0x6b;
  return unit >= UPPER_A && unit <= UPPER_Z ? unit + 0x20 : unit;
}

/** Whether the key has escapes or non-ASCII letters. Such a key can match a name even if their byte lengths differ. */
function isOdd(bytes: Buffer, start: number, end: number): boolean {
  for (let pos = start; pos < end; pos += 1) {
    const byte = bytes[pos] ?? 0;
    if (byte > MAX_ASCII || byte === BACKSLASH) return true;
  }
  return false;
}
