// Reads an Amazon event stream as it arrives: its usage, the size of its text, and how it ends.

import type { Usage } from '../../../../core/call/usage.ts';
import type { ResponseEnding, UsageReader } from '../../protocol.ts';
import { CHECKSUM_BYTES, eventTypeOf, FAILURE, PRELUDE_BYTES, payloadAt } from './frame.ts';
import { FrameCursor } from './frame-cursor.ts';

/** Maximum size of a frame that is buffered when it spans several chunks. */
const MAX_BUFFERED_BYTES = 65_536;
const EMPTY = Buffer.alloc(0);

/** Reads the payloads of one API's events. Never throws. */
export interface PayloadReader extends Pick<UsageReader, 'usage' | 'outputBytes' | 'leastTokens'> {
  /** Whether the event with the final usage has been read. */
  readonly isWhole: boolean;
  /** Reads the payload `bytes[start, end)`. */
  read(type: string, bytes: Buffer, start: number, end: number): void;
  /**
   * Starts reading a payload that is too long to buffer. The returned function receives the payload fragments, followed
   * by the checksum.
   */
  readLong(type: string): (piece: Buffer) => void;
}

/** Reads usage from frames, and passes all bytes through unchanged. */
export class FrameReader implements UsageReader {
  isBlank = true;
  readonly #payloads: PayloadReader;
  readonly #cursor = new FrameCursor();
  #hasFailed = false;
  /** The start of an incomplete frame. */
  #buffered = EMPTY;
  #bufferedBytes = 0;
  #long: ((piece: Buffer) => void) | undefined;
  /** The headers of the last frame, and its type. Nearly every frame repeats the previous frame's headers. */
  #headers = EMPTY;
  #type = '';

  constructor(payloads: PayloadReader) {
    this.#payloads = payloads;
  }

  get outputBytes(): number {
    return this.#payloads.outputBytes;
  }

  get leastTokens(): number | undefined {
    return this.#payloads.leastTokens;
  }

  get ending(): ResponseEnding {
    if (this.#payloads.isWhole) return 'whole';
    return this.#hasFailed ? 'failed' : 'open';
  }

  usage(): Usage | undefined {
    return this.#payloads.usage();
  }

  push(chunk: Buffer): Buffer {
    const cursor = this.#cursor;
    this.isBlank &&= chunk.length === 0;
    for (let at = 0; at < chunk.length && !cursor.isLost;) {
      const isStart = cursor.isBetweenFrames;
      const end = cursor.next(chunk, at);
      if (isStart && end >= 0) this.#read(chunk, at, end);
      else if (!cursor.isLost) this.#add(chunk.subarray(at, end < 0 ? chunk.length : end), end >= 0);
      at = end < 0 ? chunk.length : end;
    }
    return chunk;
  }

  end(): Buffer {
    // If the stream ends before its final event, any usage reported so far is only the initial count.
    this.#hasFailed ||= this.usage() !== undefined;
    return EMPTY;
  }

  #read(bytes: Buffer, start: number, end: number): void {
    const payload = payloadAt(bytes, start);
    this.#payloads.read(
      this.#typeOf(bytes, start + PRELUDE_BYTES, payload),
      bytes,
      payload,
      end - CHECKSUM_BYTES,
    );
  }

  #add(piece: Buffer, isLast: boolean): void {
    if (this.#long !== undefined) this.#long(piece);
    else if (this.#bufferedBytes + piece.length > MAX_BUFFERED_BYTES) this.#beginLong(piece);
    else this.#bufferPiece(piece);
    if (!isLast) return;
    if (this.#long === undefined) this.#read(this.#buffered, 0, this.#bufferedBytes);
    this.#long = undefined;
    this.#bufferedBytes = 0;
  }

  #bufferPiece(piece: Buffer): void {
    const needed = this.#bufferedBytes + piece.length;
    if (needed > this.#buffered.length)
      this.#buffered = Buffer.concat([this.#buffered], Math.min(2 * needed, MAX_BUFFERED_BYTES));
    this.#bufferedBytes += piece.copy(this.#buffered, this.#bufferedBytes);
  }

  #beginLong(piece: Buffer): void {
    const start = Buffer.concat([this.#buffered.subarray(0, this.#bufferedBytes), piece]);
    const payload = Math.min(payloadAt(start, 0), start.length);
    this.#long = this.#payloads.readLong(this.#typeOf(start, PRELUDE_BYTES, payload));
    this.#long(start.subarray(payload));
  }

  #typeOf(bytes: Buffer, start: number, end: number): string {
    const known = this.#headers;
    let same = 0;
    if (known.length === end - start)
      while (same < known.length && known[same] === bytes[start + same]) same++;
    if (same === end - start && same > 0) return this.#type;
    this.#headers = Buffer.from(bytes.subarray(start, Math.min(end, start + MAX_BUFFERED_BYTES)));
    this.#type = eventTypeOf(this.#headers);
    this.#hasFailed ||= this.#type === FAILURE;
    return this.#type;
  }
}
