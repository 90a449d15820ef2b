// Finds phrases in text by the hashes of their words. Letter case and punctuation are ignored. Escapes are decoded at
// any depth, so a text has the same words as its JSON, and a request's bytes can be indexed without parsing them.

import type { Steps } from '../../../lib/runtime/slices.ts';

/** The hashes of consecutive words. */
export type WordHashes = Int32Array;

/** Only the start of a longer phrase is compared. */
const MAX_PHRASE_WORDS = 8;
const STEP_BYTES = 32 * 1_024;
/** A filter has two to four bits for each byte of text, so that about one lookup in fifty is a false match. */
const BYTES_PER_BLOCK = 16;

const BACKSLASH = 0x5c;
const LOWER_U = 0x75;
/** Is 1 for the letters of the escapes that stand for white space. */
const IS_SPACE_ESCAPE = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(Buffer.from('nrtbf').includes(byte)),
);

/** Maps a character to its lower case, or to `SEPARATOR` if it is no letter or digit. Zero is not yet known. */
const folded = new Uint16Array(2 ** 16);
const SEPARATOR = 1;
/** The same for each byte that is a character by itself. The others map to zero. */
const ASCII = Uint8Array.from({ length: 256 }, (_, byte) =>
  byte < 0x80 && byte !== BACKSLASH ? fold(byte) : 0,
);

/** The words of one step. It is shared, because no step is interrupted. */
const scratch = new Int32Array(STEP_BYTES / 2 + 2);
/** The offset after the character that `readWide` has read, or after the words that `readWords` has read. */
let readTo = 0;

/** Returns the first words of a text. */
export function phraseOf(text: string): WordHashes {
  return scratch.slice(0, Math.min(readWords(Buffer.from(text), 0), MAX_PHRASE_WORDS));
}

/** A Bloom filter of the words of some texts, and of their pairs of adjacent words. */
export class WordFilter {
  readonly #blocks: Int32Array;
  readonly #shift: number;

  constructor(textBytes: number) {
    this.#shift = Math.clz32(Math.max(15, textBytes / BYTES_PER_BLOCK));
    this.#blocks = new Int32Array(2 ** (32 - this.#shift));
  }

  get bytes(): number {
    return this.#blocks.byteLength;
  }

  /** Adds a text. `onWords` receives its words in pieces, each of which is valid only during the call. */
  *add(text: Buffer, onWords?: (words: WordHashes) => void): Steps {
    for (let at = 0, previous = 0; at < text.length;) {
      const count = readWords(text, at);
      at = readTo;
      previous = this.#addWords(count, previous);
      onWords?.(scratch.subarray(0, count));
      if (at < text.length) yield;
    }
  }

  /** False if the phrase is in none of the texts. */
  mayHave(phrase: WordHashes): boolean {
    let previous = 0;
    for (const word of phrase) {
      if (!this.#has(word) || (previous !== 0 && !this.#has(pairOf(previous, word)))) return false;
      previous = word;
    }
    return phrase.length > 0;
  }

  #addWords(count: number, before: number): number {
    const [blocks, shift] = [this.#blocks, this.#shift];
    let previous = before;
    for (let at = 0; at < count; at += 1) {
      const word = scratch[at] ?? 0;
      const pair = pairOf(previous, word);
      blocks[word >>> shift] = (blocks[word >>> shift] ?? 0) | bitsOf(word);
      blocks[pair >>> shift] = (blocks[pair >>> shift] ?? 0) | bitsOf(pair);
      previous = word;
    }
    return previous;
  }

  #has(hash: number): boolean {
    const bits = bitsOf(hash);
    return ((this.#blocks[hash >>> this.#shift] ?? 0) & bits) === bits;
  }
}

/** All words of a text, with a filter that makes most searches unnecessary. */
export type WordIndex = { readonly words: WordHashes; readonly filter: WordFilter };

/** Indexes these texts as one. */
export function* indexWords(texts: readonly string[]): Steps<WordIndex> {
  const bytes = Buffer.from(texts.join(' '));
  const filter = new WordFilter(bytes.length);
  const words = new Int32Array(Math.ceil(bytes.length / 2));
  let count = 0;
  yield* filter.add(bytes, (more) => {
    words.set(more, count);
    count += more.length;
  });
  return { words: words.slice(0, count), filter };
}

/** Whether the words contain the phrase. It takes time in proportion to their number. */
export function hasPhrase(words: WordHashes, phrase: WordHashes): boolean {
  const [first = 0] = phrase;
  for (let at = 0; at + phrase.length <= words.length; at += 1) {
    if (words[at] !== first) continue;
    let length = 1;
    while (length < phrase.length && words[at + length] === phrase[length]) length += 1;
    if (length === phrase.length) return true;
  }
  return false;
}

/** Reads the words of one step into `scratch`, and returns their number. */
function readWords(text: Buffer, start: number): number {
  const pauseAt = start + STEP_BYTES;
  let count = 0;
  let hash = 0;
  let at = start;
  for (const end = text.length; at < end && (at < pauseAt || hash !== 0);) {
    let code = ASCII[text[at] ?? 0] ?? 0;
    at += 1;
    if (code === 0) {
      code = readWide(text, at - 1);
      at = readTo;
    }
    if (code !== SEPARATOR) hash = Math.imul(((hash << 5) | (hash >>> 27)) ^ code, 0x9e3779b1);
    else if (hash !== 0) {
      scratch[count++] = hash;
      hash = 0;
    }
  }
  if (hash !== 0) scratch[count++] = hash;
  readTo = at;
  return count;
}

/** Reads an escape or a character of UTF-8, and returns it folded. Characters beyond 16 bits are separators. */
function readWide(text: Buffer, start: number): number {
  const first = text[start] ?? 0;
  if (first === BACKSLASH) return readEscape(text, start);
  const second = (text[start + 1] ?? 0) & 0x3f;
  readTo = start + 1;
  if (first < 0xc0 || first >= 0xf0) return SEPARATOR;
  readTo = start + (first < 0xe0 ? 2 : 3);
  if (first < 0xe0) return fold(((first & 0x1f) << 6) | second);
  return fold(((first & 0x0f) << 12) | (second << 6) | ((text[start + 2] ?? 0) & 0x3f));
}

function readEscape(text: Buffer, start: number): number {
  let at = start;
  while (text[at] === BACKSLASH) at += 1;
  const code = text[at] === LOWER_U ? hexAt(text, at + 1) : -1;
  if (code >= 0) {
    readTo = at + 5;
    return fold(code);
  }
  readTo = at + (IS_SPACE_ESCAPE[text[at] ?? 0] ?? 0);
  return SEPARATOR;
}

/** Returns the value of four hexadecimal digits, or -1. */
function hexAt(text: Buffer, start: number): number {
  let value = 0;
  for (let at = start; at < start + 4; at += 1) {
    const lower = (text[at] ?? 0) | 0x20;
    const isLetter = lower >= 0x61 && lower <= 0x66;
    if (!isLetter && (lower < 0x30 || lower > 0x39)) return -1;
    value = 16 * value + lower - (isLetter ? 0x57 : 0x30);
  }
  return value;
}

function fold(code: number): number {
  if (folded[code] === 0) {
    const character = String.fromCharCode(code);
    folded[code] = /[\p{L}\p{N}]/u.test(character) ? character.toLowerCase().charCodeAt(0) : SEPARATOR;
  }
  return folded[code] ?? SEPARATOR;
}

function pairOf(first: number, second: number): number {
  return Math.imul(((first << 13) | (first >>> 19)) ^ second, 0x85ebca6b);
}

/** Three of a block's bits. They come from the low bits of the hash, because the high bits select the block. */
function bitsOf(hash: number): number {
  return (1 << hash) | (1 << (hash >>> 5)) | (1 << (hash >>> 10));
}
