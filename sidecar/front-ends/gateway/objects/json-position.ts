// Tells in which fields an offset of JSON text lies, without parsing the values.

import { stringEnd } from '../../../protocol/json/json-tokens.ts';

const [QUOTE, COLON, OPEN_OBJECT, CLOSE_OBJECT, OPEN_ARRAY, CLOSE_ARRAY] = Buffer.from('":{}[]');
const MAX_NAME_BYTES = 64;
/** Deeper fields are left out of a path, which bounds its cost. */
const MAX_DEPTH = 16;

/** Moves forward through a JSON text, or through the events of a stream. */
export class JsonPosition {
  readonly #bytes: Buffer;
  /** The name of each open object or list; empty if it is not the value of a field. */
  readonly #open: string[] = [];
  #at = 0;
  #lastString = { from: 0, to: 0 };
  #isValue = false;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** Returns the names of the fields around this offset, outermost first. Offsets must not decrease. */
  pathAt(offset: number): string[] {
    for (; this.#at < offset; this.#at += 1) this.#read(this.#bytes[this.#at]);
    return this.#open.slice(0, MAX_DEPTH).filter(Boolean);
  }

  #read(byte: number | undefined): void {
    if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
      const { from, to } = this.#lastString;
      const end = this.#isValue ? Math.min(to, from + MAX_NAME_BYTES) : from;
      this.#open.push(this.#bytes.toString('latin1', from, end));
      this.#isValue = false;
    } else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) {
      this.#open.pop();
      this.#isValue = false;
    } else if (this.#open.length > 0) {
      if (byte === COLON) this.#isValue = true;
      else if (byte === QUOTE) this.#skipString();
    }
  }

  #skipString(): void {
    const from = this.#at + 1;
    this.#at = stringEnd(this.#bytes, from, this.#bytes.length);
    this.#lastString = { from, to: this.#at };
    this.#isValue = false;
  }
}
