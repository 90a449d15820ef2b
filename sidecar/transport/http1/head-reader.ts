// Finds the end of a message head in bytes that arrive in pieces. The work is linear, however the bytes are split.

export type HeadResult =
  /** `text` ends with the empty line; `rest` is what follows it. */
  | { readonly kind: 'complete'; readonly text: string; readonly rest: Buffer }
  | { readonly kind: 'incomplete' }
  | { readonly kind: 'malformed' | 'too-large' };

const END = '\r\n\r\n';
const END_BYTES = Buffer.from(END);
/** A control character, a bare LF or a bare CR. */
const NOT_IN_HEAD = /[^\t\r\n\x20-\x7e\x80-\xff]|[^\r]\n|\r[^\n]/;

/** Reads consecutive heads. It must not be used after a head that is malformed or too large. */
export class HeadReader {
  readonly #maxBytes: number;
  readonly #prefix: string;
  #text = '';
  /** The last few characters read. They may contain the start of the empty line that ends the head. */
  #tail = '';

  /** Every head must start with `prefix`. */
  constructor(maxBytes: number, prefix = '') {
    this.#maxBytes = maxBytes;
    this.#prefix = prefix;
  }

  /** Whether part of a head has arrived. */
  get hasBegun(): boolean {
    return this.#text !== '';
  }

  /**
   * Reads the next bytes. Bytes from a different protocol are reported as malformed immediately, because the peer may
   * never send an empty line.
   */
  read(bytes: Buffer): HeadResult {
    const from = this.hasBegun ? 0 : afterEmptyLines(bytes);
    const found = bytes.indexOf(END_BYTES, from);
    if (found >= 0 && !this.hasBegun) return this.#readComplete(bytes, from, found + END.length);
    const piece = bytes.toString('latin1', from, found < 0 ? bytes.length : found + END.length);
    const recent = this.#tail + piece;
    const end = recent.indexOf(END);
    const taken = end < 0 ? piece.length : end + END.length - this.#tail.length;
    const text = this.#text + piece.slice(0, taken);
    if (text.length > this.#maxBytes) return { kind: 'too-large' };
    if (end < 0 && (NOT_IN_HEAD.test(recent) || this.#lacksPrefix(text))) return { kind: 'malformed' };
    this.#text = end < 0 ? text : '';
    this.#tail = end < 0 ? recent.slice(1 - END.length) : '';
    return end < 0 ? { kind: 'incomplete' } : { kind: 'complete', text, rest: bytes.subarray(from + taken) };
  }

  /** The fast path: nearly every head arrives in one piece. */
  #readComplete(bytes: Buffer, from: number, to: number): HeadResult {
    if (to - from > this.#maxBytes) return { kind: 'too-large' };
    return { kind: 'complete', text: bytes.toString('latin1', from, to), rest: bytes.subarray(to) };
  }

  #lacksPrefix(text: string): boolean {
    const { length } = this.#prefix;
    return this.#text.length < length && !this.#prefix.startsWith(text.slice(0, length));
  }
}

/** Some clients send an extra line break after a body (RFC 9112, 2.2). */
function afterEmptyLines(bytes: Buffer): number {
  let at = 0;
  while (bytes[at] === 0x0d || bytes[at] === 0x0a) at++;
  return at;
}
