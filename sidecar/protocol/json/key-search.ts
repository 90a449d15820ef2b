// Finds a key in one event without reading the event: the filter in front of everything that costs more.

import { spaceEnd, startsWith } from './json-tokens.ts';

const COLON = 0x3a;

/**
 * Searches for one key, whatever object it stands in, after Horspool (1980): it looks at every n-th byte for a word of n
 * bytes, and closer only where that byte can belong to the word. On a few hundred bytes that takes 50 to 150 ns, a call
 * into native code 250. Text of the model cannot be mistaken for a key: inside a string the quotes are escaped. A key
 * that is written with escapes is not found.
 */
export class KeySearch {
  /** The key with its quotes. */
  private readonly word: Buffer;
  /** By the byte under the word's last place: how far the word may move on. */
  private readonly shifts: Uint8Array;
  /** By the byte under the word's first place: how far the word may move back. */
  private readonly shiftsBack: Uint8Array;

  constructor(name: string) {
    const word = Buffer.from(`"${name}"`);
    const last = word.length - 1;
    this.word = word;
    this.shifts = new Uint8Array(256).fill(word.length);
    this.shiftsBack = new Uint8Array(256).fill(word.length);
    for (let place = 0; place < last; place += 1) {
      this.shifts[word[place] ?? 0] = last - place;
      this.shiftsBack[word[last - place] ?? 0] = last - place;
    }
  }

  /** Of the key with its quotes: one byte less than that may be cut off at the end of a chunk. */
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

  /** The offset of the last such key in `bytes[start, end)`, or -1. */
  findLast(bytes: Buffer, start: number, end: number): number {
    const { word, shiftsBack } = this;
    const firstByte = word[0];
    let pos = end - word.length;
    while (pos >= start) {
      const byte = bytes[pos] ?? 0;
      if (byte === firstByte && bytes[pos + 1] === word[1] && this.valueOf(bytes, pos, end) >= 0) return pos;
      pos -= shiftsBack[byte] ?? 1;
    }
    return -1;
  }

  /** The offset of its value when the key stands at `at` (`end` when the value is cut off), or -1. */
  valueOf(bytes: Buffer, at: number, end: number): number {
    const isThere = at + this.word.length <= end && startsWith(bytes, at, this.word);
    return isThere ? this.valueOfFound(bytes, at, end) : -1;
  }

  /** The same where the word is known to stand at `at`. */
  valueOfFound(bytes: Buffer, at: number, end: number): number {
    const behind = at + this.word.length;
    const colon = bytes[behind] === COLON ? behind : spaceEnd(bytes, behind, end);
    if (colon >= end) return end;
    return bytes[colon] === COLON ? spaceEnd(bytes, colon + 1, end) : -1;
  }
}
