// Decodes a chunked body (RFC 9112, 7.1). All chunks in one read are compacted in place, so a thousand small chunks
// become one piece and one write.

import { type BodyDecoder, type BodyPiece, NO_BYTES } from './body-piece.ts';
import { NO_FIELDS, parseFields } from './fields.ts';
import { declaredFraming } from './head.ts';
import { HeadReader } from './head-reader.ts';

const CR = 0x0d;
const LF = 0x0a;
const SEMICOLON = 0x3b;

/** Maximum size of a chunk-size line, and of all trailers combined. */
const MAX_TEXT_BYTES = 16 * 1_024;

const TOKEN = "[\\w!#$%&'*+.^`|~-]+";
const QUOTED = String.raw`"(?:[\t !#-[\]-~\x80-\xff]|\\[\t -~\x80-\xff])*"`;
const EXTENSIONS = new RegExp(`^(?:;${TOKEN}(?:=(?:${TOKEN}|${QUOTED}))?)+$`);

/** Trailers are parsed with the head parser, using this as the first line. */
const LAST_CHUNK = Buffer.from('0\r\n');

/** The value of each byte as a hexadecimal digit, or -1. */
const DIGITS = Int8Array.from({ length: 256 }, (_, byte) =>
  '0123456789abcdef'.indexOf(String.fromCharCode(byte).toLowerCase()),
);

/** What the decoder expects next. */
type State = 'size' | 'extensions' | 'size-lf' | 'data' | 'data-cr' | 'data-lf' | 'trailers' | 'malformed';

/** Decodes one chunked body. Chunk extensions are validated and dropped. */
export class ChunkDecoder implements BodyDecoder {
  #state: State = 'size';
  #missingBytes = 0;
  #digits = 0;
  #extensions = '';
  #trailers: HeadReader | undefined;

  read(bytes: Buffer): BodyPiece {
    let at = 0;
    let start = 0;
    let end = 0;
    while (at < bytes.length && this.#state !== 'trailers' && this.#state !== 'malformed') {
      if (this.#state === 'data') {
        // The first chunk is not moved. Most reads of a stream contain only one.
        if (end === 0) start = end = at;
        const moved = this.#moveData(bytes, at, end);
        at += moved;
        end += moved;
      } else if (this.#state === 'extensions') at = this.#readExtensions(bytes, at);
      else this.#state = this.#after(bytes[at++] ?? 0);
    }
    return this.#toPiece(bytes.subarray(start, end), bytes, at);
  }

  /** Builds the result of a read. The unread bytes start at `at`. */
  #toPiece(data: Buffer, bytes: Buffer, at: number): BodyPiece {
    if (this.#state === 'trailers') return this.#readTrailers(data, bytes.subarray(at));
    return { kind: this.#state === 'malformed' ? 'malformed' : 'more', data };
  }

  #moveData(bytes: Buffer, from: number, to: number): number {
    const count = Math.min(this.#missingBytes, bytes.length - from);
    if (to !== from) bytes.copyWithin(to, from, from + count);
    this.#missingBytes -= count;
    if (this.#missingBytes === 0) this.#state = 'data-cr';
    return count;
  }

  #after(byte: number): State {
    if (this.#state === 'size') return this.#afterSizeByte(byte);
    if (this.#state === 'data-cr') return byte === CR ? 'data-lf' : 'malformed';
    if (byte !== LF) return 'malformed';
    if (this.#state === 'data-lf') return 'size';
    return this.#missingBytes === 0 ? 'trailers' : 'data';
  }

  #afterSizeByte(byte: number): State {
    const digit = DIGITS[byte] ?? -1;
    if (digit >= 0) {
      this.#missingBytes = 16 * this.#missingBytes + digit;
      const isBounded = ++this.#digits <= MAX_TEXT_BYTES && this.#missingBytes <= Number.MAX_SAFE_INTEGER;
      return isBounded ? 'size' : 'malformed';
    }
    if (this.#digits === 0) return 'malformed';
    this.#digits = 0;
    if (byte === CR) return 'size-lf';
    this.#extensions = ';';
    return byte === SEMICOLON ? 'extensions' : 'malformed';
  }

  /** Skips chunk extensions, and returns the offset at which to continue. */
  #readExtensions(bytes: Buffer, from: number): number {
    const cr = bytes.indexOf(CR, from);
    this.#extensions += bytes.toString('latin1', from, cr < 0 ? bytes.length : cr);
    if (this.#extensions.length > MAX_TEXT_BYTES) this.#state = 'malformed';
    else if (cr >= 0) this.#state = EXTENSIONS.test(this.#extensions) ? 'size-lf' : 'malformed';
    return cr < 0 ? bytes.length : cr + 1;
  }

  #readTrailers(data: Buffer, bytes: Buffer): BodyPiece {
    if (this.#trailers === undefined) {
      // The fast path for nearly every body: no trailers, and no bytes after it.
      if (bytes.length === 2 && bytes[0] === CR && bytes[1] === LF)
        return { kind: 'last', data, trailers: NO_FIELDS, rest: NO_BYTES };
      this.#trailers = new HeadReader(MAX_TEXT_BYTES);
      this.#trailers.read(LAST_CHUNK);
    }
    const read = this.#trailers.read(bytes);
    if (read.kind !== 'complete') return { kind: read.kind === 'incomplete' ? 'more' : 'malformed', data };
    const trailers = parseFields(read.text);
    return trailers === undefined || declaredFraming(trailers) !== undefined
      ? { kind: 'malformed', data }
      : { kind: 'last', data, trailers, rest: read.rest };
  }
}
