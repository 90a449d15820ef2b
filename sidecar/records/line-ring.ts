// A ring buffer for the newest lines of text, in a fixed block outside the garbage-collected heap. It allocates nothing
// per call, and never touches memory that it does not need.

/** Longest UTF-8 form of one UTF-16 unit. */
const MAX_UNIT_BYTES = 3;

/** The position of each sequence number's line in the ring. The slot is the sequence modulo the capacity. */
export class LineIndex {
  readonly sequences: Float64Array;
  /** Position in the ring, counted in bytes ever put. */
  readonly starts: Float64Array;
  readonly lengths: Uint32Array;

  constructor(capacity: number) {
    this.sequences = new Float64Array(capacity).fill(-1);
    this.starts = new Float64Array(capacity);
    this.lengths = new Uint32Array(capacity);
  }
}

/** Stores lines by sequence number. Each kind of line has its own index. */
export class LineRing {
  readonly #block: Buffer;
  /** Bytes ever put, gaps included. A position modulo the block's size is its offset in the block. */
  #head = 0;

  constructor(sizeBytes: number) {
    this.#block = Buffer.allocUnsafeSlow(sizeBytes);
  }

  /**
   * Stores a line. It is evicted after `capacity` newer sequences or about one block of newer bytes, whichever comes
   * first. The line is dropped if its slot has a newer one, or if it may not fit in the block.
   */
  put(line: string, sequence: number, index: LineIndex): void {
    const slot = sequence % index.sequences.length;
    const size = this.#block.length;
    const roomBytes = line.length * MAX_UNIT_BYTES;
    if ((index.sequences[slot] ?? 0) > sequence || roomBytes > size) return;
    const offset = this.#head % size;
    // A line never wraps around, so the rest of the block is skipped.
    if (offset + roomBytes > size) this.#head += size - offset;
    const start = this.#head;
    const length = this.#block.write(line, start % size);
    this.#head += length;
    index.sequences[slot] = sequence;
    index.starts[slot] = start;
    index.lengths[slot] = length;
  }

  /** The line of that sequence; '' if it was never stored or has been evicted. */
  get(sequence: number, index: LineIndex): string {
    const slot = sequence % index.sequences.length;
    const start = index.starts[slot] ?? 0;
    if (index.sequences[slot] !== sequence || this.#head - start > this.#block.length) return '';
    const offset = start % this.#block.length;
    return this.#block.toString('utf8', offset, offset + (index.lengths[slot] ?? 0));
  }
}
