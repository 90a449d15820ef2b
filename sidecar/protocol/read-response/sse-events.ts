// Splits a stream into events (WHATWG HTML, "server-sent events") while its chunks arrive.

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const COLON = 0x3a;
const DATA = Buffer.from('data:');
const BYTE_ORDER_MARK = Buffer.from('\ufeff');
const LINE_END = Buffer.from('\n');
const EMPTY = Buffer.alloc(0);

/** Larger event data is streamed through instead of buffered. */
export const MAX_EVENT_BYTES = 65_536;

/** The kind of the current line. */
type Line = 'new' | 'field' | 'data' | 'other';

/**
 * Splits a stream into events. Lines end in LF, CRLF or CR, and a leading byte order mark is skipped. The result does
 * not depend on how the stream was split into chunks.
 *
 * After each `push`, call `next` until it returns false. At the end of the stream, call `flush` once. After either
 * returns true, the event covers `[from, to)` of the stream, without leading comments. Its data is `bytes[start, end)`:
 * in place if it is one line in one chunk, otherwise a copy with its lines joined by line feeds. Data over
 * MAX_EVENT_BYTES went to `passLong` in pieces instead, and `isLong` is true.
 */
export class SseEvents {
  bytes: Buffer = EMPTY;
  start = 0;
  end = 0;
  isLong = false;
  /** The stream offset of the current event, even if it is incomplete; -1 between events. */
  from = -1;
  to = 0;
  private readonly passLong: (piece: Buffer) => void;
  private chunk: Buffer = EMPTY;
  /** Offset of the chunk in the stream. */
  private base = 0;
  /** The offset of the first unread byte in the chunk. */
  private pos = 0;
  /** The offsets of the next LF and CR in the chunk, or its length if there is none. Stale if before `pos`. */
  private lineFeed = 0;
  private carriageReturn = 0;
  /** Whether the chunk ended in a CR. An LF at the start of the next chunk belongs to it. */
  private endsInReturn = false;
  /** How many bytes of a leading byte order mark were seen. */
  private markBytes = 0;
  private line: Line = 'new';
  /** In a field name: how many bytes of `data:` have matched. */
  private matched = 0;
  private hasData = false;
  private isWhole = false;

  constructor(passLong: (piece: Buffer) => void) {
    this.passLong = passLong;
  }

  /** Bytes pushed so far. */
  get total(): number {
    return this.base + this.chunk.length;
  }

  push(chunk: Buffer): void {
    this.base += this.chunk.length;
    this.chunk = chunk;
    this.pos = 0;
    if (this.markBytes === this.base) this.skipMark();
    this.lineFeed = -1;
    this.carriageReturn = -1;
  }

  /** The offset in the chunk at which the next event begins; -1 if an event or a line is under way. */
  get boundary(): number {
    const isBetween = this.line === 'new' && !this.endsInReturn && (this.from < 0 || this.isWhole);
    return isBetween ? this.pos : -1;
  }

  /** Skips the complete events from `boundary` to this offset in the chunk. */
  skipTo(end: number): void {
    this.pos = end;
  }

  next(): boolean {
    if (this.isWhole) this.forget();
    while (this.pos < this.chunk.length) if (this.passLine() && this.endLine()) return true;
    // The chunk may be reused after this call.
    if (this.bytes === this.chunk) this.append(EMPTY, 0, 0);
    return false;
  }

  /** Ends the last event, if the stream ended without its empty line. */
  flush(): boolean {
    this.push(EMPTY);
    if (this.isWhole) this.forget();
    this.endsInReturn = false;
    return this.from >= 0 && this.endEvent();
  }

  /** Advances past the end of the line. Returns false if the line does not end in this chunk. */
  private passLine(): boolean {
    const { chunk } = this;
    if (this.endsInReturn) {
      this.endsInReturn = false;
      if (chunk[this.pos] === LINE_FEED) this.pos += 1;
      return true;
    }
    const end = this.lineEnd();
    if (end > this.pos) this.consumePart(end);
    const isReturn = chunk[end] === CARRIAGE_RETURN;
    this.endsInReturn = isReturn && end === chunk.length - 1;
    const isInChunk = end < chunk.length && !this.endsInReturn;
    if (isInChunk) this.pos = isReturn && chunk[end + 1] === LINE_FEED ? end + 2 : end + 1;
    else this.pos = chunk.length;
    return isInChunk;
  }

  /** The offset of the line's end in the chunk; the chunk's length if the line continues. */
  private lineEnd(): number {
    const { chunk, pos } = this;
    // Check the current byte first, because between events the next line is empty.
    if (this.lineFeed < pos) this.lineFeed = chunk[pos] === LINE_FEED ? pos : find(chunk, LINE_FEED, pos);
    if (this.carriageReturn < pos) this.carriageReturn = find(chunk, CARRIAGE_RETURN, pos);
    return Math.min(this.lineFeed, this.carriageReturn);
  }

  /** Consumes the line up to `end`, which is after the current position. */
  private consumePart(end: number): void {
    const { chunk } = this;
    if (this.line === 'new') this.beginLine();
    while (this.line === 'field' && this.pos < end) {
      if (chunk[this.pos] !== DATA[this.matched]) this.line = 'other';
      else {
        this.pos += 1;
        this.matched += 1;
        if (this.matched === DATA.length) this.beginData();
      }
    }
    if (this.line === 'data') this.consumeData(chunk, this.pos, end);
  }

  private beginLine(): void {
    const { chunk, pos } = this;
    if (chunk[pos] === COLON) {
      this.line = 'other';
      return;
    }
    if (this.from < 0) this.from = this.base + pos;
    this.line = 'field';
    this.matched = 0;
  }

  private beginData(): void {
    this.line = 'data';
    if (this.hasData) this.consumeData(LINE_END, 0, 1);
    this.hasData = true;
  }

  private consumeData(from: Buffer, start: number, end: number): void {
    const keptBytes = this.end - this.start;
    if (!this.isLong && keptBytes + end - start <= MAX_EVENT_BYTES) {
      if (keptBytes > 0) this.append(from, start, end);
      else this.setCurrentData(from, start, end);
      return;
    }
    if (!this.isLong && keptBytes > 0) this.passLong(this.bytes.subarray(this.start, this.end));
    this.isLong = true;
    this.setCurrentData(EMPTY, 0, 0);
    this.passLong(from.subarray(start, end));
  }

  /** True at the end of an event. */
  private endLine(): boolean {
    const isEmpty = this.line === 'new';
    this.line = 'new';
    return isEmpty && this.from >= 0 && this.endEvent();
  }

  private endEvent(): true {
    this.to = this.base + this.pos;
    this.isWhole = true;
    return true;
  }

  private forget(): void {
    this.isWhole = false;
    this.isLong = false;
    this.hasData = false;
    this.from = -1;
    this.setCurrentData(EMPTY, 0, 0);
  }

  private setCurrentData(bytes: Buffer, start: number, end: number): void {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
  }

  /** Copies the data to a separate buffer, which doubles as it grows and is dropped with the event. */
  private append(from: Buffer, start: number, end: number): void {
    const length = this.end - this.start + end - start;
    if (this.bytes === this.chunk || length > this.bytes.length) {
      const grown = Buffer.allocUnsafe(Math.min(2 * length, MAX_EVENT_BYTES));
      this.setCurrentData(grown, 0, this.bytes.copy(grown, 0, this.start, this.end));
    }
    this.end += from.copy(this.bytes, this.end, start, end);
  }

  /** Skips the byte order mark. A partial match is the start of an unknown field. */
  private skipMark(): void {
    const { chunk } = this;
    while (this.pos < chunk.length && chunk[this.pos] === BYTE_ORDER_MARK[this.markBytes]) {
      this.pos += 1;
      this.markBytes += 1;
    }
    if (this.markBytes === 0 || this.markBytes === BYTE_ORDER_MARK.length || this.pos === chunk.length)
      return;
    this.line = 'other';
    this.from = 0;
  }
}

/** The offset of the byte at or after `from`; the chunk's length if there is none. */
function find(chunk: Buffer, byte: number, from: number): number {
  const at = chunk.indexOf(byte, from);
  return at < 0 ? chunk.length : at;
}
