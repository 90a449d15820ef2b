// Tracks frame boundaries across the chunks of a stream. It buffers only the prelude.

import { frameBytesAt, PRELUDE_BYTES } from './frame.ts';

export class FrameCursor {
  /** Whether the stream contained an invalid frame. No further boundaries are reported after that. */
  isLost = false;
  readonly #prelude = Buffer.alloc(PRELUDE_BYTES);
  #seenBytes = 0;
  /** The length of the current frame; 0 until its prelude is complete. */
  #frameBytes = 0;

  /** Whether every frame so far is complete. */
  get isBetweenFrames(): boolean {
    return this.#seenBytes === 0;
  }

  /** Consumes `bytes` from `from` to the end of the current frame. Returns that offset; -1 if the bytes end first. */
  next(bytes: Buffer, from: number): number {
    let at = from;
    while (this.#seenBytes < PRELUDE_BYTES) {
      if (at === bytes.length) return -1;
      this.#prelude[this.#seenBytes++] = bytes[at++] ?? 0;
    }
    this.#frameBytes ||= frameBytesAt(this.#prelude, 0);
    this.isLost = this.#frameBytes === 0;
    const end = at + this.#frameBytes - this.#seenBytes;
    if (this.isLost || end > bytes.length) {
      this.#seenBytes += bytes.length - at;
      return -1;
    }
    this.#seenBytes = 0;
    this.#frameBytes = 0;
    return end;
  }

  /**
   * Consumes all of `bytes`. Returns the end offset of the last complete frame, or 0 if no frame ends in these bytes.
   */
  pass(bytes: Buffer): number {
    let last = 0;
    for (let end = this.next(bytes, 0); end >= 0; end = this.next(bytes, end)) last = end;
    return last;
  }
}
