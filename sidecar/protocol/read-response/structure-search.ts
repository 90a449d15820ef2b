// Finds the next byte that gives a JSON document its structure, outside strings.

const COMMA = 0x2c;
const BESIDES_COMMA = Buffer.from('"{}[]:');

const IS_STRUCTURE = new Uint8Array(256);
for (const byte of [...BESIDES_COMMA, COMMA]) IS_STRUCTURE[byte] = 1;

/** Up to this many bytes, a loop is faster than the calls into native code. */
const NEAR_BYTES = 128;

/**
 * Searches one chunk from front to back. Long runs of numbers, such as embeddings, are searched natively, and each byte
 * at most once for each character.
 */
export class StructureSearch {
  readonly #chunk: Buffer;
  /** For each of BESIDES_COMMA, the offset at which it was last found, or the length of the chunk. */
  #found: number[] | undefined;

  constructor(chunk: Buffer) {
    this.#chunk = chunk;
  }

  /**
   * The offset of the next quote, bracket, colon or, if `needsCommas`, comma. It is the length of the chunk if there is
   * none. `start` must never decrease.
   */
  next(start: number, needsCommas: boolean): number {
    const chunk = this.#chunk;
    const near = needsCommas ? chunk.length : Math.min(start + NEAR_BYTES, chunk.length);
    for (let pos = start; pos < near; pos += 1) {
      const byte = chunk[pos] ?? 0;
      if (IS_STRUCTURE[byte] === 1 && (needsCommas || byte !== COMMA)) return pos;
    }
    return near < chunk.length ? this.#nextFar(near) : chunk.length;
  }

  #nextFar(start: number): number {
    const chunk = this.#chunk;
    this.#found = Array.from(BESIDES_COMMA, (byte, at) => {
      const known = this.#found?.[at] ?? -1;
      const found = known < start ? chunk.indexOf(byte, start) : known;
      return found < 0 ? chunk.length : found;
    });
    return Math.min(...this.#found);
  }
}
