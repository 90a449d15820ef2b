// The `EventFraming` for Amazon event streams. Tool rules use it to read and rewrite those streams.

import type { JsonObject } from '../../json/json.ts';
import type { EventFraming, FramedDialect } from '../../tool-calls/framing.ts';
import { type ToolDialect, UnreadableResponse } from '../../tool-calls/tool-dialect.ts';
import { CHUNK, decodeChunk, encodeChunk } from './chunk.ts';
import { CHECKSUM_BYTES, eventTypeOf, FAILURE, PRELUDE_BYTES, payloadAt, toFrame } from './frame.ts';
import { FrameCursor } from './frame-cursor.ts';

/**
 * How events are packed into frames.
 * - typed: the frame names the type. The dialect sees `{TYPE: payload}`, as users of an AWS SDK do.
 * - chunks: each frame is a chunk, and the dialect sees the event that it contains.
 */
type Packing = 'typed' | 'chunks';

/** Adapts a dialect to Amazon event stream framing. */
export function inFrames(dialect: ToolDialect, packing: Packing): FramedDialect {
  return { ...dialect, createBinaryFraming: () => new Frames(packing) };
}

class Frames implements EventFraming {
  readonly #packing: Packing;
  readonly #cursor = new FrameCursor();
  #keepAlive: string | undefined;

  constructor(packing: Packing) {
    this.#packing = packing;
  }

  /** Clients ignore events of unknown types. */
  get keepAlive(): string {
    this.#keepAlive ??= toFrame('event', 'keepAlive', '{}').toString('latin1');
    return this.#keepAlive;
  }

  cut(piece: string): number {
    const end = this.#cursor.pass(toBytes(piece));
    if (this.#cursor.isLost) throw new UnreadableResponse('it is not a valid event stream');
    return end;
  }

  split(text: string): string[] {
    const frames: string[] = [];
    for (let at = 0; at < text.length; at += frames.at(-1)?.length ?? 0)
      frames.push(text.slice(at, at + lengthAt(text, at)));
    return frames;
  }

  reveal(text: string): string {
    if (this.#packing === 'typed') return text;
    const bytes = toBytes(text);
    let events = '';
    for (let at = 0; at < text.length; at += lengthAt(text, at))
      events += decodeChunk(bytes, at, Math.min(at + lengthAt(text, at), text.length)).toString('latin1');
    return events;
  }

  dataOf(frame: string): string {
    if (lengthAt(frame, 0) !== frame.length) return '';
    const bytes = toBytes(frame);
    const [start, end] = [payloadAt(bytes, 0), frame.length - CHECKSUM_BYTES];
    const type = eventTypeOf(bytes.subarray(PRELUDE_BYTES, start));
    if (type === FAILURE || start >= end) return '';
    if (this.#packing === 'typed') return `{${JSON.stringify(type)}:${frame.slice(start, end)}}`;
    return type === CHUNK ? decodeChunk(bytes, start, end).toString('latin1') : '';
  }

  isLast(): boolean {
    return false;
  }

  write(event: JsonObject, given: string | undefined): string {
    if (given !== undefined) return given;
    if (this.#packing === 'chunks')
      return toFrame('event', CHUNK, encodeChunk(JSON.stringify(event))).toString('latin1');
    const [type = ''] = Object.keys(event);
    return toFrame('event', type, JSON.stringify(event[type])).toString('latin1');
  }
}

/**
 * Returns the declared length of the frame at `at`. Returns Infinity if the length field is truncated or its value is
 * too small.
 */
function lengthAt(text: string, at: number): number {
  let length = 0;
  for (let place = at; place < at + 4; place++) length = length * 256 + text.charCodeAt(place);
  return length >= PRELUDE_BYTES + CHECKSUM_BYTES ? length : Number.POSITIVE_INFINITY;
}

function toBytes(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}
