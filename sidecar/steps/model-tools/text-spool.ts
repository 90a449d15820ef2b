// Stores the text of a long stream outside the heap. Strings would survive into V8's old generation, which only a full
// collection frees.

import { freeBuffer } from '../../../lib/runtime/spent-buffers.ts';

/** Text up to this size is kept as a string, because a buffer is not worth allocating for it. */
const MAX_STRING_BYTES = 4 * 1_024;
const BLOCK_BYTES = 32 * 1_024;

/** An append-only latin1 string. It consists of `#start`, followed by the used part of `#blocks`. */
export class TextSpool {
  #length = 0;
  #start = '';
  readonly #blocks: Buffer<ArrayBuffer>[] = [];
  /** The unused bytes at the end of the last block. */
  #roomBytes = 0;

  get length(): number {
    return this.#length;
  }

  append(text: string): void {
    const isFirst = this.#length === 0;
    this.#length += text.length;
    // A response that is not streamed arrives as one string of any size, which must not be copied.
    if (this.#length <= MAX_STRING_BYTES || (isFirst && text.length > 4 * BLOCK_BYTES)) {
      this.#start += text;
      return;
    }
    const last = this.#blocks.at(-1);
    const fitted = last?.write(text, last.length - this.#roomBytes, 'latin1') ?? 0;
    this.#roomBytes -= fitted;
    if (fitted === text.length) return;
    const block = Buffer.allocUnsafeSlow(Math.max(BLOCK_BYTES, text.length - fitted));
    this.#roomBytes = block.length - block.write(text.slice(fitted), 'latin1');
    this.#blocks.push(block);
  }

  /** Returns the whole text, and clears the spool. */
  drain(): string {
    let text = this.#start;
    for (const block of this.#blocks) text += block.toString('latin1', 0, this.#length - text.length);
    this.clear();
    return text;
  }

  /** Discards the text, and frees its memory immediately. */
  clear(): void {
    for (const { buffer } of this.#blocks.splice(0)) freeBuffer(buffer);
    this.#start = '';
    this.#length = 0;
    this.#roomBytes = 0;
  }
}
