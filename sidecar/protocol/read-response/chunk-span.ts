// A span of bytes in a stream. It is used in place if it lies in one chunk, and copied only if it crosses chunks.

const EMPTY = Buffer.alloc(0);
const FIRST_BYTES = 1024;

/**
 * Tracks one span at a time. Call `begin`, then `carry` at the end of every chunk in which the span does not end, then
 * `finish`. The span is then in `bytes[start, end)` until the next call. A span over `maxBytes` is dropped, however the
 * stream was split.
 */
export class ChunkSpan {
  bytes: Buffer = EMPTY;
  start = 0;
  end = 0;
  private readonly maxBytes: number;
  /** The offset at which the span continues in the current chunk. */
  private from = 0;
  private store = EMPTY;
  /** Bytes of earlier chunks; they are in `store` unless there are too many. */
  private carried = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  /** The span's bytes from earlier chunks; undefined if it is already too long. */
  get buffered(): Buffer | undefined {
    return this.carried <= this.maxBytes ? this.store.subarray(0, this.carried) : undefined;
  }

  begin(at: number): void {
    this.from = at;
    this.carried = 0;
  }

  /** Copies the span's bytes before `to`, because it continues in the next chunk. */
  carry(chunk: Buffer, to: number): void {
    this.append(chunk, to);
    this.from = 0;
  }

  /** Ends the span before `at`. Returns false if it was too long, and so dropped. */
  finish(chunk: Buffer, at: number): boolean {
    if (this.carried === 0) {
      this.bytes = chunk;
      this.start = this.from;
      this.end = at;
    } else {
      this.append(chunk, at);
      this.bytes = this.store;
      this.start = 0;
      this.end = this.carried;
    }
    return this.end - this.start <= this.maxBytes;
  }

  private append(chunk: Buffer, to: number): void {
    const length = this.carried + to - this.from;
    if (length <= this.maxBytes) {
      this.reserve(length);
      chunk.copy(this.store, this.carried, this.from, to);
    }
    this.carried = length;
  }

  private reserve(bytes: number): void {
    if (bytes <= this.store.length) return;
    const grown = Buffer.allocUnsafe(
      Math.max(bytes, Math.min(Math.max(FIRST_BYTES, 2 * this.store.length), this.maxBytes)),
    );
    this.store.copy(grown, 0, 0, this.carried);
    this.store = grown;
  }
}
