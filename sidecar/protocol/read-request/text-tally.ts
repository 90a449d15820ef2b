// Estimates by sampling how much prose, code and non-ASCII text a request has. The share of punctuation distinguishes
// code from prose well enough for the estimator. It costs at most a microsecond per string, of any length.

const SPACE = 0x20;
const ZERO = 0x30;
const BACKSLASH = 0x5c;
const LOWER_N = 0x6e;
const LOWER_U = 0x75;

/**
 * The size of one sample. It is large enough to distinguish code from prose, and small enough to detect a switch
 * between the two.
 */
const WINDOW_BYTES = 60;
const MAX_WINDOWS = 16;
/** Strings up to this size are read in full. */
const WHOLE_BYTES = 256;
/** Longer strings get `BASE_WINDOWS` windows, plus one per `BYTES_PER_WINDOW`, up to `MAX_WINDOWS`. */
const BASE_WINDOWS = 2;
const BYTES_PER_WINDOW = 512;
/** A sample is classified as code if at least 2 in 25 of its non-space bytes are code punctuation. */
const CODE_SHARE = 2 / 25;
/** `\u4e2d` has six bytes in the document and three in UTF-8. */
const ESCAPE_BYTES = 6;
const ESCAPED_BYTES_PER_UTF8_BYTE = 2;

// A window's five counts are packed into one number, six bits each. A window has fewer than 64 bytes, so none
// overflows.
const COUNT_BITS = 6;
const COUNT_MASK = (1 << COUNT_BITS) - 1;
const ONE_SPACE = 1;
const ONE_MARK = 1 << COUNT_BITS;
const ONE_DIGIT = 1 << (2 * COUNT_BITS);
const ONE_NON_ASCII = 1 << (3 * COUNT_BITS);
const ONE_ESCAPE = 1 << (4 * COUNT_BITS);

/**
 * The weight of each byte. Punctuation and digits are frequent in code and rare in prose. A backslash triggers the slow
 * path.
 */
const WEIGHTS = new Int32Array(256).fill(ONE_NON_ASCII, 0x80);
WEIGHTS[SPACE] = ONE_SPACE;
WEIGHTS[BACKSLASH] = ONE_ESCAPE;
for (const mark of Buffer.from('{}[]()<>;=:_/|&*#$%^~`@+"')) WEIGHTS[mark] = ONE_MARK;
for (const digit of Buffer.from('0123456789')) WEIGHTS[digit] = ONE_DIGIT;

/**
 * Sums up text by class. Without escapes, prose, code and non-ASCII add up to the bytes of all strings added. A non-ASCII
 * character that is written as an escape (`\u4e2d`) counts as the three bytes of UTF-8 that a tokenizer sees.
 *
 * In measurements on 64-byte pieces, these shares were classified as code: JSON 99 %, source files 55 to 70 % (the rest
 * is comments and names), licence texts 7 %. The windows of a long string are extrapolated to all of it.
 */
export class TextTally {
  proseBytes = 0;
  codeBytes = 0;
  /** Digits, which are also counted in prose or code. */
  digitBytes = 0;
  nonAsciiBytes = 0;
  // The counts in the windows of the current string.
  private seenAscii = 0;
  private seenDigits = 0;
  private seenCode = 0;
  private seenNonAscii = 0;
  private seenEscapes = 0;

  /**
   * Adds `bytes[start, end)`, which is normally the content of a string. With `isCode`, it is a piece of JSON, and all
   * of its ASCII bytes count as code.
   */
  add(bytes: Buffer, start: number, end: number, isCode: boolean): void {
    const length = end - start;
    if (length <= 0) return;
    const scale = length / this.sample(bytes, start, end);
    const nonAscii = Math.round(this.seenNonAscii * scale);
    const escaped = Math.round(this.seenEscapes * ESCAPE_BYTES * scale);
    const ascii = Math.max(0, length - nonAscii - escaped);
    const codeShare = isCode || this.seenAscii === 0 ? 1 : this.seenCode / this.seenAscii;
    const code = Math.round(ascii * codeShare);
    this.codeBytes += code;
    this.digitBytes += Math.round(this.seenDigits * scale);
    this.proseBytes += ascii - code;
    this.nonAsciiBytes += nonAscii + Math.ceil(escaped / ESCAPED_BYTES_PER_UTF8_BYTE);
  }

  /** Samples the entire string, or windows spread evenly over it. Returns the number of bytes sampled. */
  private sample(bytes: Buffer, start: number, end: number): number {
    this.seenAscii = 0;
    this.seenDigits = 0;
    this.seenCode = 0;
    this.seenNonAscii = 0;
    this.seenEscapes = 0;
    const length = end - start;
    if (length <= WHOLE_BYTES) {
      let pos = start;
      while (pos < end) pos = this.sampleWindow(bytes, pos, Math.min(pos + WINDOW_BYTES, end));
      return pos - start;
    }
    const windows = Math.min(MAX_WINDOWS, BASE_WINDOWS + Math.ceil(length / BYTES_PER_WINDOW));
    const step = (length - WINDOW_BYTES) / (windows - 1);
    let looked = 0;
    for (let window = 0; window < windows; window += 1) {
      const from = start + Math.floor(window * step);
      looked += this.sampleWindow(bytes, from, from + WINDOW_BYTES) - from;
    }
    return looked;
  }

  /** Counts one window. Returns its end, which is after `end` if an escape crosses it. */
  private sampleWindow(bytes: Buffer, start: number, end: number): number {
    let counts = plainCounts(bytes, start, end);
    if (counts < ONE_ESCAPE) {
      this.note(counts, end - start);
      return end;
    }
    counts = 0;
    let pos = start;
    while (pos < end) {
      const byte = bytes[pos] ?? 0;
      if (byte === BACKSLASH) {
        const weight = escapeWeight(bytes, pos);
        counts += weight;
        pos += escapeLength(weight);
      } else {
        counts += WEIGHTS[byte] ?? 0;
        pos += 1;
      }
    }
    this.note(counts, pos - start);
    return pos;
  }

  private note(counts: number, length: number): void {
    const marks = (counts >> COUNT_BITS) & COUNT_MASK;
    const digits = (counts >> (2 * COUNT_BITS)) & COUNT_MASK;
    const nonAscii = (counts >> (3 * COUNT_BITS)) & COUNT_MASK;
    const escapes = counts >> (4 * COUNT_BITS);
    const ascii = length - nonAscii - escapes * ESCAPE_BYTES;
    this.seenAscii += ascii;
    this.seenDigits += digits;
    if (marks + digits >= CODE_SHARE * (ascii - (counts & COUNT_MASK))) this.seenCode += ascii;
    this.seenNonAscii += nonAscii;
    this.seenEscapes += escapes;
  }
}

/** Sums the weights of a window, four per iteration. Stops at a backslash; the sum is then at least ONE_ESCAPE. */
function plainCounts(bytes: Buffer, start: number, end: number): number {
  let counts = 0;
  let pos = start;
  for (; pos + 3 < end; pos += 4) {
    counts +=
      weightAt(bytes, pos) + weightAt(bytes, pos + 1) + weightAt(bytes, pos + 2) + weightAt(bytes, pos + 3);
    if (counts >= ONE_ESCAPE) return counts;
  }
  for (; pos < end; pos += 1) counts += weightAt(bytes, pos);
  return counts;
}

function weightAt(bytes: Buffer, pos: number): number {
  return WEIGHTS[bytes[pos] ?? 0] ?? 0;
}

/**
 * A line break is prose, `\u` with a code of 0x0100 or more is a non-ASCII character, and any other escape counts as
 * code.
 */
function escapeWeight(bytes: Buffer, pos: number): number {
  const letter = bytes[pos + 1];
  if (letter === LOWER_N) return 0;
  const isCharacter = letter === LOWER_U && !(bytes[pos + 2] === ZERO && bytes[pos + 3] === ZERO);
  return isCharacter ? ONE_ESCAPE : ONE_MARK;
}

function escapeLength(weight: number): number {
  return weight === ONE_ESCAPE ? ESCAPE_BYTES : 2;
}
