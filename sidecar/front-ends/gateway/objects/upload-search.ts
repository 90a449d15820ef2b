// Finds the stored objects that a file of any size refers to, in bounded memory, while the file passes through.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import { ENCODED_PART, NESTED_PART, partHeadersIn } from './form-parts.ts';
import { isJsonStart, StrictQuoting } from './readable-json.ts';
import { findInPiece, MAX_REFERENCES } from './references.ts';

/** This many bytes are searched at once. A field that may name an object can be half as long. */
const BUFFER_BYTES = 256 * 1_024;
const BYTES_PER_ID = 300;

/** A multipart form, or the JSON Lines themselves. `isStrict` asks for `StrictQuoting`. */
export type UploadFormat = { readonly delimiter: string } | { readonly isStrict: boolean };

export class UploadSearch {
  readonly #delimiter: string | undefined;
  readonly #quoting: StrictQuoting | undefined;
  /** Undefined once the file has turned out to be unreadable. */
  #owned: Set<string> | undefined = new Set();
  #buffer = NO_BYTES;
  #filled = 0;
  #length = 0;
  #hasSearched = false;

  constructor(format: UploadFormat) {
    this.#delimiter = 'delimiter' in format ? format.delimiter : undefined;
    this.#quoting = 'isStrict' in format && format.isStrict ? new StrictQuoting() : undefined;
  }

  /** The number of bytes that `read` has been given. */
  get length(): number {
    return this.#length;
  }

  /** An estimate of the memory that the search uses. */
  get memoryBytes(): number {
    return this.#buffer.length + BYTES_PER_ID * (this.#owned?.size ?? 0);
  }

  /** Reads the next pieces of the file, and keeps no reference to them. */
  *read(pieces: readonly Buffer[]): Steps {
    for (const piece of pieces) {
      this.#length += piece.length;
      if (this.#owned !== undefined && this.#quoting !== undefined && !(yield* this.#quoting.read(piece)))
        this.#owned = undefined;
      yield* this.#append(piece);
    }
  }

  /** Returns the objects that the file has named so far; undefined if it cannot be checked. More pieces may follow. */
  *flush(): Steps<ReadonlySet<string> | undefined> {
    yield* this.#search();
    this.#buffer = Buffer.from(this.#buffer.subarray(0, this.#filled));
    return this.#owned;
  }

  *#append(piece: Buffer): Steps {
    for (let at = 0; at < piece.length && this.#owned !== undefined;) {
      if (this.#buffer.length < BUFFER_BYTES) this.#buffer = Buffer.concat([this.#buffer], BUFFER_BYTES);
      const copied = piece.copy(this.#buffer, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#filled === BUFFER_BYTES) yield* this.#search();
    }
  }

  /** Searches the buffer, and keeps only the end of it that the next bytes may complete. */
  *#search(): Steps {
    const bytes = this.#buffer.subarray(0, this.#filled);
    this.#filled = 0;
    if (this.#owned === undefined || bytes.length === 0) return;
    const isForeign = !this.#hasSearched && this.#delimiter === undefined && !isJsonStart(bytes);
    this.#hasSearched = true;
    const headersFrom = isForeign ? undefined : this.#openHeadersIn(bytes);
    const fieldFrom = headersFrom === undefined ? undefined : yield* findInPiece(bytes, this.#owned);
    const from = Math.min(headersFrom ?? 0, fieldFrom ?? 0);
    const isTooMuch = bytes.length - from > BUFFER_BYTES / 2 || this.#owned.size > MAX_REFERENCES.owned;
    if (fieldFrom === undefined || isTooMuch) this.#owned = undefined;
    else this.#filled = bytes.copy(this.#buffer, 0, from);
  }

  /** The offset from which more bytes could complete the headers of a part; undefined if a part is encoded. */
  #openHeadersIn(bytes: Buffer): number | undefined {
    if (this.#delimiter === undefined) return bytes.length;
    for (const { text, from, isOpen } of partHeadersIn(bytes.toString('latin1'), this.#delimiter)) {
      if (ENCODED_PART.test(text) || NESTED_PART.test(text)) return undefined;
      if (isOpen) return from;
    }
    return Math.max(0, bytes.length - this.#delimiter.length);
  }
}
