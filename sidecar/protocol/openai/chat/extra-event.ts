// Takes the usage event that only we asked for out of a stream, and leaves every other byte where and when it was.

import { ChunkSpan } from '../../read-answer/chunk-span.ts';
import { spaceEnd } from '../../json/json-tokens.ts';
import { KeySearch } from '../../json/key-search.ts';
import { MAX_EVENT_BYTES, type SseEvents } from '../../read-answer/sse-events.ts';
import type { EventFilter } from '../../read-answer/stream-reader.ts';
import { isUsageChunk } from './usage-chunk.ts';

const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CHOICES = new KeySearch('choices');
const EMPTY = Buffer.alloc(0);

/** An event that is not whole yet is held back at most this far. */
const MAX_HELD_BYTES = MAX_EVENT_BYTES;

/**
 * Cuts the extra events out of one stream. Whole events leave with the chunk that they came in. Only the part of an event
 * that has no end yet is held back, and only while it could be the extra one: up to a non-empty `choices`, and for at most
 * 64 KiB. No client could act on such a part, because an event counts from its empty line on.
 */
export class ExtraEventFilter implements EventFilter {
  /** The extra events of this chunk: where in the stream each begins and ends. */
  private cuts: (readonly [from: number, to: number])[] = [];
  private readonly held = new ChunkSpan(MAX_HELD_BYTES);
  /** Where in the stream the held part begins; -1 when nothing is held. */
  private heldFrom = -1;
  /** Where in the stream the event began of which a part has left; -1 when there was none. */
  private passedFrom = -1;
  /** The event without end that was searched for `choices`, and how far. */
  private searchedFrom = -1;
  private searchedTo = 0;

  see({ bytes, start, end, from, to }: SseEvents, hasReport: boolean): void {
    if (hasReport && from !== this.passedFrom && isUsageChunk(bytes, start, end)) this.cuts.push([from, to]);
  }

  take(events: SseEvents, chunk: Buffer): Buffer {
    const { total } = events;
    const base = total - chunk.length;
    const holdFrom = this.holdFrom(events);
    if (this.cuts.length === 0 && this.heldFrom < 0) {
      if (holdFrom === total) return chunk;
      this.hold(chunk, holdFrom, base);
      return chunk.subarray(0, holdFrom - base);
    }
    if (this.cuts.length === 0 && holdFrom === this.heldFrom) {
      this.held.carry(chunk, chunk.length);
      return EMPTY;
    }
    const from = this.heldFrom < 0 ? base : this.heldFrom;
    const seen = this.heldFrom < 0 ? chunk : Buffer.concat([this.held.kept ?? EMPTY, chunk]);
    const out = this.withoutCuts(seen.subarray(0, holdFrom - from), from);
    this.heldFrom = -1;
    if (holdFrom < total) this.hold(seen, holdFrom, from);
    return out;
  }

  end(): Buffer {
    const held = this.heldFrom < 0 ? EMPTY : (this.held.kept ?? EMPTY);
    return this.withoutCuts(held, this.heldFrom);
  }

  /** From where on the stream stays here for now; `total` when nothing does. */
  private holdFrom(events: SseEvents): number {
    const { from, total } = events;
    if (from < 0 || from === this.passedFrom) return total;
    if (total - from <= MAX_HELD_BYTES && this.couldBeExtra(events)) return from;
    this.passedFrom = from;
    return total;
  }

  /** False when the event without end is another one for certain. */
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

  private hold(seen: Buffer, from: number, seenFrom: number): void {
    this.heldFrom = from;
    this.held.begin(from - seenFrom);
    this.held.carry(seen, seen.length);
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
