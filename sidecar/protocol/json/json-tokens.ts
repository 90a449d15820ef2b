// Finds the ends of JSON tokens, and decodes strings and numbers.

const TAB = 0x09;
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const SPACE = 0x20;
const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const BACKSLASH = 0x5c;
const LOWER_E = 0x65;
const TILDE = 0x7e;
const CASE_BIT = 0x20;

/** The sentinel offset for malformed input. It is past the end of every document. */
export const MALFORMED = 0x3fffffff;

/** This many digits fit in a double without loss. */
const MAX_EXACT_DIGITS = 15;

/** Up to this many bytes, a loop is faster than a call into native code (about 30 ns). */
const NEAR_BYTES = 32;
/** The same threshold, for a loop that reads four bytes at a time. */
const CLUSTER_BYTES = 96;

/** The offset of the first byte that is not whitespace; `end` when there is none. */
export function spaceEnd(bytes: Buffer, start: number, end: number): number {
  let pos = start;
  while (pos < end && isSpace(bytes[pos])) pos += 1;
  return pos;
}

function isSpace(byte: number | undefined): boolean {
  return byte === SPACE || byte === LINE_FEED || byte === CARRIAGE_RETURN || byte === TAB;
}

/**
 * The offset of the quote that closes a string; MALFORMED if there is none before `end`. `start` is just after the
 * opening quote. The content is not checked.
 */
export function stringEnd(bytes: Buffer, start: number, end: number): number {
  const quote = nextQuote(bytes, start, end);
  if (quote >= end) return MALFORMED;
  return quote > start && bytes[quote - 1] === BACKSLASH ? closingQuote(bytes, start, quote, end) : quote;
}

/**
 * Finds the closing quote. The search starts at the quote at `first`, which may be escaped. Escaped quotes tend to come
 * in clusters, because strings often contain JSON.
 */
function closingQuote(bytes: Buffer, start: number, first: number, end: number): number {
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let quote = first;
  while (quote < end && isEscaped(bytes, start, quote))
    quote = nextQuote(bytes, skipToQuote(words, quote + 1, Math.min(quote + CLUSTER_BYTES, end)), end);
  return quote < end ? quote : MALFORMED;
}

/** Advances four bytes at a time. Stops when the next four bytes contain a quote or cross `end`. */
function skipToQuote(words: DataView, start: number, end: number): number {
  let pos = start;
  for (; pos + 4 <= end; pos += 4) {
    // Quotes become zero bytes, and only a zero byte starts a borrow (Hacker's Delight, section 6-1).
    const word = words.getInt32(pos, true) ^ (QUOTE * 0x01010101);
    if (((word - 0x01010101) & ~word & 0x80808080) !== 0) break;
  }
  return pos;
}

/**
 * Returns the offset of the next quote, escaped or not. The result is at least `end` if there is none. The loop is
 * unrolled, because its bounds checks cost more than its comparisons.
 */
function nextQuote(bytes: Buffer, start: number, end: number): number {
  const near = Math.min(start + NEAR_BYTES, end - 3);
  let pos = start;
  for (; pos < near; pos += 4) {
    if (bytes[pos] === QUOTE) return pos;
    if (bytes[pos + 1] === QUOTE) return pos + 1;
    if (bytes[pos + 2] === QUOTE) return pos + 2;
    if (bytes[pos + 3] === QUOTE) return pos + 3;
  }
  const quote = pos < end ? bytes.indexOf(QUOTE, pos) : end;
  return quote < 0 ? end : quote;
}

/** True if an odd number of backslashes precedes `at`. `start` must not be in the middle of an escape sequence. */
export function isEscaped(bytes: Buffer, start: number, at: number): boolean {
  let pos = at;
  while (pos > start && bytes[pos - 1] === BACKSLASH) pos -= 1;
  return ((at - pos) & 1) === 1;
}

/** The offset after the number, `true`, `false` or `null` at `start`; MALFORMED if there is none. */
export function scalarEnd(bytes: Buffer, start: number, end: number): number {
  return (bytes[start] ?? 0) <= NINE ? numberEnd(bytes, start, end) : literalEnd(bytes, start);
}

/**
 * Counts the integers from `start` on that are each followed by a comma before `end`, as token ids are. The run ends
 * after the last such comma, before whatever else comes next.
 */
export function integerRun(bytes: Buffer, start: number, end: number): { count: number; end: number } {
  let count = 0;
  let runEnd = start;
  let first = start;
  for (let pos = start; pos < end; pos += 1) {
    const byte = bytes[pos] ?? 0;
    if (byte >= ZERO && byte <= NINE) continue;
    const hasLeadingZero = bytes[first] === ZERO && pos > first + 1;
    if (byte !== COMMA || pos === first || hasLeadingZero) break;
    count += 1;
    runEnd = pos + 1;
    // Python writes a space after each comma.
    if (bytes[runEnd] === SPACE) pos += 1;
    first = pos + 1;
  }
  return { count, end: runEnd };
}

/** Returns the offset after the number at `start` (RFC 8259, section 6). */
function numberEnd(bytes: Buffer, start: number, end: number): number {
  const first = bytes[start] === MINUS ? start + 1 : start;
  const whole = digitsEnd(bytes, first, end);
  // A leading zero is the only invalid form that consists of digits alone.
  if (bytes[first] === ZERO && whole > first + 1) return MALFORMED;
  if (whole >= end) return whole;
  const next = bytes[whole] ?? 0;
  return next === DOT || (next | CASE_BIT) === LOWER_E ? fractionEnd(bytes, whole, end) : whole;
}

function fractionEnd(bytes: Buffer, start: number, end: number): number {
  const pos = bytes[start] === DOT ? digitsEnd(bytes, start + 1, end) : start;
  if (pos >= end || ((bytes[pos] ?? 0) | CASE_BIT) !== LOWER_E) return pos;
  const sign = bytes[pos + 1];
  return digitsEnd(bytes, sign === PLUS || sign === MINUS ? pos + 2 : pos + 1, end);
}

/** The offset after one or more digits; MALFORMED if there is none. */
export function digitsEnd(bytes: Buffer, start: number, end: number): number {
  let pos = start;
  while (pos < end) {
    const byte = bytes[pos] ?? 0;
    if (byte < ZERO || byte > NINE) break;
    pos += 1;
  }
  return pos > start ? pos : MALFORMED;
}

/** The value of the number in `[start, end)`. */
export function numberIn(bytes: Buffer, start: number, end: number): number {
  if (end - start > MAX_EXACT_DIGITS) return Number(bytes.toString('latin1', start, end));
  let value = 0;
  for (let pos = start; pos < end; pos += 1) {
    const digit = (bytes[pos] ?? 0) - ZERO;
    if (digit < 0 || digit > 9) return Number(bytes.toString('latin1', start, end));
    value = 10 * value + digit;
  }
  return value;
}

const TRUE = Buffer.from('true');
const FALSE = Buffer.from('false');
const NULL = Buffer.from('null');

function literalEnd(bytes: Buffer, start: number): number {
  const first = bytes[start];
  const literal = first === NULL[0] ? NULL : first === TRUE[0] ? TRUE : FALSE;
  return startsWith(bytes, start, literal) ? start + literal.length : MALFORMED;
}

/** True when the bytes at `start` match `expected`, which must not be empty. */
export function startsWith(bytes: Buffer, start: number, expected: Buffer): boolean {
  // Compare from both ends, which halves the iterations.
  for (let low = 0, high = expected.length - 1; low <= high; low += 1, high -= 1) {
    if (bytes[start + low] !== expected[low] || bytes[start + high] !== expected[high]) return false;
  }
  return true;
}

/**
 * Decodes the string in `[start, end)` (inside its quotes). Returns undefined if it is not valid JSON: a bad escape, a
 * raw control character, or invalid UTF-8. An escaped lone surrogate is kept.
 */
export function decodeString(bytes: Buffer, start: number, end: number): string | undefined {
  const length = end - start;
  const last = lastPlainTexts[length];
  if (last !== undefined && isWritten(bytes, start, last)) return last;
  if (isPlain(bytes, start, end)) {
    const text = bytes.toString('latin1', start, end);
    if (length < lastPlainTexts.length) lastPlainTexts[length] = text;
    return text;
  }
  try {
    const raw = UTF8.decode(bytes.subarray(start, end));
    // The cast is safe: text between two quotes parses to a string or throws.
    return JSON.parse(`"${raw}"`) as string;
  } catch {
    return undefined;
  }
}

/**
 * A cache of the last string of each length. Calls repeat the same model, and comparing is cheaper than creating a
 * string.
 */
const lastPlainTexts = Array.from<string | undefined>({ length: 48 });

function isWritten(bytes: Buffer, start: number, text: string): boolean {
  for (let at = text.length - 1; at >= 0; at -= 1)
    if (bytes[start + at] !== text.charCodeAt(at)) return false;
  return true;
}

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Whether the bytes are all printable ASCII, without escapes. */
function isPlain(bytes: Buffer, start: number, end: number): boolean {
  for (let pos = start; pos < end; pos += 1) {
    const byte = bytes[pos] ?? 0;
    if (byte < SPACE || byte > TILDE || byte === BACKSLASH) return false;
  }
  return true;
}

const ESCAPE_BYTES = 6;

/**
 * Returns the offset at which to split a long string. The piece begins at `start` and is about `pieceBytes` long. The
 * offset is at most `end`, and never falls inside an escape or a character.
 */
export function pieceEnd(bytes: Buffer, start: number, end: number, pieceBytes: number): number {
  let cut = start + Math.max(pieceBytes, ESCAPE_BYTES);
  if (cut >= end) return end;
  for (let at = cut - 1; at > cut - ESCAPE_BYTES; at -= 1)
    if (bytes[at] === BACKSLASH) return isEscaped(bytes, start, at) ? at + 1 : at;
  for (let back = 0; back < 3 && ((bytes[cut] ?? 0) & 0xc0) === 0x80; back += 1) cut -= 1;
  return cut;
}
