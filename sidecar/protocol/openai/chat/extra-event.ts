// Removes the usage event from a stream if the sidecar requested it and the client did not. All other bytes keep their
// order and timing.

import { JsonKeyTable } from '../../json/json-keys.ts';
import { JsonScan } from '../../json/json-scan.ts';
import { spaceEnd } from '../../json/json-tokens.ts';
import { KeySearch } from '../../json/key-search.ts';
import { ChunkSpan } from '../../read-response/chunk-span.ts';
import { MAX_EVENT_BYTES, type SseEvents } from '../../read-response/sse-events.ts';
import type { EventFilter } from '../../read-response/stream-reader.ts';

const LOWER_N = 0x6e;

/**
 * The fields that identify a usage-only chunk. All but the first two carry response content, so a server sends them
 * whether or not usage was requested.
 */
const FIELDS = new JsonKeyTable([
  'choices',
  'usage',
  'error',
  'moderation',
  // Azure's content filter.
  'prompt_filter_results',
  'prompt_annotations',
  // The sources of a search.
  'citations',
  'search_results',
  'web_search',
]);

/** A bitmask of the required fields, by their index in FIELDS. */
const NEEDED = (1 << FIELDS.names.indexOf('choices')) | (1 << FIELDS.names.indexOf('usage'));

const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CHOICES = new KeySearch('choices');
const EMPTY = Buffer.alloc(0);

/** Maximum buffered size of an incomplete event. */
const MAX_BUFFERED_BYTES = MAX_EVENT_BYTES;

/**
 * Removes the extra usage events from one stream. Complete events are forwarded with the chunk in which they arrived.
 * An incomplete event is buffered only while it could still be a usage event. Buffering stops when a non-empty
 * `choices` appears, or after 64 KiB. Clients see no delay, because an event takes effect only at its terminating empty
 * line.
 */
export class ExtraEventFilter implements EventFilter {
  /** The extra events in this chunk, as start and end offsets in the stream. */
  private cuts: (readonly [from: number, to: number])[] = [];
  private readonly buffered = new ChunkSpan(MAX_BUFFERED_BYTES);
  /** The stream offset of the buffered bytes; -1 if nothing is buffered. */
  private bufferedFrom = -1;
  /** The stream offset of the last event that was partly passed on; -1 if there was none. */
  private passedFrom = -1;
  /** The offset of the incomplete event that was searched for `choices`, and how far it was searched. */
  private searchedFrom = -1;
  private searchedTo = 0;

  onEvent({ bytes, start, end, from, to }: SseEvents, hasReport: boolean): void {
    if (hasReport && from !== this.passedFrom && isUsageChunk(bytes, start, end)) this.cuts.push([from, to]);
  }

  filterChunk(events: SseEvents, chunk: Buffer): Buffer {
    const { total } = events;
    const base = total - chunk.length;
    const bufferStart = this.bufferStart(events);
    if (this.cuts.length === 0 && this.bufferedFrom < 0) {
      if (bufferStart === total) return chunk;
      this.bufferTail(chunk, bufferStart, base);
      return chunk.subarray(0, bufferStart - base);
    }
    if (this.cuts.length === 0 && bufferStart === this.bufferedFrom) {
      this.buffered.carry(chunk, chunk.length);
      return EMPTY;
    }
    const from = this.bufferedFrom < 0 ? base : this.bufferedFrom;
    const seen = this.bufferedFrom < 0 ? chunk : Buffer.concat([this.buffered.buffered ?? EMPTY, chunk]);
    const out = this.withoutCuts(seen.subarray(0, bufferStart - from), from);
    this.bufferedFrom = -1;
    if (bufferStart < total) this.bufferTail(seen, bufferStart, from);
    return out;
  }

  end(): Buffer {
    const buffered = this.bufferedFrom < 0 ? EMPTY : (this.buffered.buffered ?? EMPTY);
    return this.withoutCuts(buffered, this.bufferedFrom);
  }

  /** The stream offset from which to buffer; `total` to buffer nothing. */
  private bufferStart(events: SseEvents): number {
    const { from, total } = events;
    if (from < 0 || from === this.passedFrom) return total;
    if (total - from <= MAX_BUFFERED_BYTES && this.couldBeExtra(events)) return from;
    this.passedFrom = from;
    return total;
  }

  /** Whether the incomplete event could still be the extra usage event. */
  private couldBeExtra({ bytes, start, end, from, isLong }: SseEvents): boolean {
    if (isLong) return false;
    const json = spaceEnd(bytes, start, end);
    if (json < end && bytes[json] !== OPEN_OBJECT) return false;
    if (this.searchedFrom !== from) {
      this.searchedFrom = from;
      this.searchedTo = 0;
    }
    const at = CHOICES.find(bytes, start + this.searchedTo, end);
    this.searchedTo = Math.max(this.searchedTo, (at < 0 ? end - CHOICES.wordBytes : at) - start);
    const choices = at < 0 ? end : CHOICES.valueOf(bytes, at, end);
    if (choices >= end) return true;
    const item = spaceEnd(bytes, choices + 1, end);
    return bytes[choices] === OPEN_ARRAY && (item === end || bytes[item] === CLOSE_ARRAY);
  }

  private bufferTail(seen: Buffer, from: number, seenFrom: number): void {
    this.bufferedFrom = from;
    this.buffered.begin(from - seenFrom);
    this.buffered.carry(seen, seen.length);
  }

  private withoutCuts(bytes: Buffer, bytesFrom: number): Buffer {
    if (this.cuts.length === 0) return bytes;
    const kept: Buffer[] = [];
    let at = 0;
    for (const [from, to] of this.cuts) {
      kept.push(bytes.subarray(at, from - bytesFrom));
      at = to - bytesFrom;
    }
    kept.push(bytes.subarray(at));
    this.cuts = [];
    return Buffer.concat(kept);
  }
}

// Recognizes the chunks that appear in a stream only because usage was requested. Servers may add their own fields to
// them, such as llama-server's `timings`. Clients that did not request usage fail on such a chunk, because they read
// `choices[0]`.

/**
 * True if `choices` is empty, `usage` is an object, and the chunk has no error, content filter results or sources.
 * False if one of these fields occurs twice. The chunk's JSON is `bytes[start, end)`.
 */
function isUsageChunk(bytes: Buffer, start: number, end: number): boolean {
  const scan = new JsonScan(bytes, start, end);
  let seen = 0;
  scan.enterObject();
  while (scan.nextKey()) {
    const index = scan.keyIn(FIELDS);
    if (index >= 0) {
      if ((seen & (1 << index)) !== 0 || !isAtUsualValue(scan, FIELDS.names[index])) return false;
      seen |= 1 << index;
    }
    scan.skip();
  }
  return scan.atEnd() && (seen & NEEDED) === NEEDED;
}

/** Whether the next value is what a usage-only chunk would have in this field. */
function isAtUsualValue(scan: JsonScan, field: (typeof FIELDS.names)[number] | undefined): boolean {
  const first = scan.peek();
  if (field === 'usage') return first === OPEN_OBJECT;
  return (first === OPEN_ARRAY && scan.isEmpty()) || (first === LOWER_N && field !== 'choices');
}
