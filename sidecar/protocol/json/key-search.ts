// Finds a key in an event without parsing it. This is the cheap filter before any parsing.

import { spaceEnd, startsWith } from './json-tokens.ts';

const COLON = 0x3a;

/**
 * Searches for one key at any depth, with Horspool's algorithm (1980). For a key of n bytes it checks every n-th byte,
 * and looks closer only if that byte can belong to the key. A few hundred bytes take 50 to 150 ns; a call into native
 * code takes 250. The model's text cannot be mistaken for a key, because quotes inside a string are escaped. A key that
 * is written with escapes is not found.
 */
export class KeySearch {
  /** The key with its quotes. */
  private readonly word: Buffer;
  /** The Horspool shift table. It is indexed by the byte that is aligned with the end of the word. */
  private readonly shifts: Uint8Array;

  constructor(name: string) {
    const word = Buffer.from(`"${name}"`);
    const last = word.length - 1;
    this.word = word;
    this.shifts = new Uint8Array(256).fill(word.length);
    for (let place = 0; place < last; place += 1) this.shifts[word[place] ?? 0] = last - place;
  }

  /** The length of the key with its quotes. A partial match at the end of a chunk is at most one byte shorter. */
  get wordBytes(): number {
    return this.word.length;
  }

  /** The offset of the first such key in `bytes[start, end)`, or -1. */
  find(bytes: Buffer, start: number, end: number): number {
    const { word, shifts } = this;
    const last = word.length - 1;
    const lastByte = word[last];
    let pos = start + last;
    while (pos < end) {
      const byte = bytes[pos] ?? 0;
      if (byte === lastByte && this.valueOf(bytes, pos - last, end) >= 0) return pos - last;
      pos += shifts[byte] ?? 1;
    }
    return -1;
  }

  /** If the key is at `at`, the offset of its value (`end` if the value is cut off). Otherwise -1. */
  valueOf(bytes: Buffer, at: number, end: number): number {
    const isThere = at + this.word.length <= end && startsWith(bytes, at, this.word);
    return isThere ? this.valueOfFound(bytes, at, end) : -1;
  }

  /** Like `valueOf`, if the word is known to be at `at`. */
  valueOfFound(bytes: Buffer, at: number, end: number): number {
    const behind = at + this.word.length;
    const colon = bytes[behind] === COLON ? behind : spaceEnd(bytes, behind, end);
    if (colon >= end) return end;
    return bytes[colon] === COLON ? spaceEnd(bytes, colon + 1, end) : -1;
  }
}
