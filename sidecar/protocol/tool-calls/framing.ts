// Splits the body of a response into events, and writes events back. Text is latin1, one character per byte, so it is
// forwarded unchanged.

import { BETWEEN_EVENTS, eventEnds, insertionPoints, tailAfter } from '../event-ends.ts';
import { isMap, type JsonObject, parseExactly, textOf } from '../json/json.ts';
import type { ToolDialect } from './tool-dialect.ts';

/** A frame is an event together with its delimiters. */
export interface EventFraming {
  /** The keep-alive text that may be sent between frames. */
  readonly keepAlive: string;
  /** Set for server-sent events. */
  readonly isEventStream?: true;
  /**
   * Consumes the next piece of the body. Returns the end offset of the last complete frame, or 0 if no frame ends in
   * this piece.
   */
  cut(piece: string): number;
  /** Splits a text that starts with a frame. The last frame may be incomplete. */
  split(text: string): string[];
  /** Decodes frames for a marker search. Absent if the frames contain their data as plain text. */
  reveal?(text: string): string;
  /** The frame's data, usually JSON text. */
  dataOf(frame: string): string;
  /** Whether the frame is the body's terminator, and not an event. */
  isLast(frame: string): boolean;
  /** Writes the frame of an event. `given` is the frame in which it arrived, if any. */
  write(event: JsonObject, given: string | undefined, isFirst: boolean): string;
}

/** A dialect whose streams may come in binary frames, which start with a zero byte. */
export type FramedDialect = ToolDialect & { createBinaryFraming?(): EventFraming };

/**
 * Detects the framing from the start of the body, which is more reliable than its content type. Undefined while the
 * body is blank.
 */
export function framingOf(start: string, dialect: FramedDialect): EventFraming | undefined {
  const first = /[^\s\xef\xbb\xbf]/.exec(start)?.[0];
  if (first === undefined) return undefined;
  if (dialect.hasJsonLines) return JSON_LINES;
  if (first === '{') return ONE_OBJECT;
  if (first === '\0' && dialect.createBinaryFraming) return dialect.createBinaryFraming();
  return first === '[' ? new JsonList() : new EventStream(dialect);
}

/** Parses an event. Returns undefined unless it is a JSON object. */
export function parseEvent(data: string): JsonObject | undefined {
  const isAscii = Buffer.byteLength(data) === data.length;
  const event = parseExactly(isAscii ? data : Buffer.from(data, 'latin1').toString());
  return isMap(event) ? event : undefined;
}

/** The latin1 text of an object as compact JSON. */
export function toData(event: JsonObject): string {
  return Buffer.from(JSON.stringify(event)).toString('latin1');
}

function fromBrace(frame: string): string {
  return frame.slice(Math.max(0, frame.indexOf('{')));
}

const ONE_OBJECT: EventFraming = {
  keepAlive: ' ',
  cut: () => 0,
  split: (text) => [text],
  dataOf: fromBrace,
  isLast: () => false,
  write: (event, given) => given ?? toData(event),
};

/** A non-streaming response is one line, which may lack its line feed. */
const JSON_LINES: EventFraming = {
  keepAlive: ' ',
  cut: (piece) => piece.lastIndexOf('\n') + 1,
  split: (text) => text.split(/(?<=\n)/).filter((line) => line !== ''),
  // A line that starts in the middle of an object is also treated as invalid JSON. Otherwise a call that spans several
  // lines could pass unchecked.
  dataOf: (frame) => (/^\s*(?:\{|$)/.test(frame) ? frame : '{'),
  isLast: () => false,
  write: (event, given) => (given?.endsWith('\n') ? given : `${toData(event)}\n`),
};

const DATA_FIELD = /^(?:\xef\xbb\xbf)?data:/;

/** The framing of server-sent events, as specified by WHATWG HTML. */
class EventStream implements EventFraming {
  readonly keepAlive: string;
  readonly isEventStream = true;
  readonly #namesEvents: boolean;
  #tail = BETWEEN_EVENTS;

  constructor({ keepAlive, namesEvents }: ToolDialect) {
    this.keepAlive = keepAlive;
    this.#namesEvents = namesEvents;
  }

  cut(piece: string): number {
    const tail = this.#tail;
    const isComplete = piece.endsWith('\n\n') || piece.endsWith('\n\r\n');
    this.#tail = isComplete ? BETWEEN_EVENTS : tailAfter(tail, piece);
    return isComplete ? piece.length : (insertionPoints(piece, tail).at(-1) ?? 0);
  }

  split(text: string): string[] {
    return splitAt(text, eventEnds(text, '\n'));
  }

  dataOf(frame: string): string {
    let data = '';
    // A search for one character is far faster than a pattern, and an event may be 60 KB.
    for (const line of frame.split(frame.includes('\r') ? /[\r\n]/ : '\n')) {
      const field = DATA_FIELD.exec(line)?.[0];
      if (field !== undefined) data += (data === '' ? '' : '\n') + line.slice(field.length);
    }
    return data;
  }

  isLast(frame: string): boolean {
    return this.dataOf(frame).trim() === '[DONE]';
  }

  write(event: JsonObject, given: string | undefined): string {
    if (given !== undefined && insertionPoints(given, '').length > 0) return given;
    return `${this.#namesEvents ? `event: ${textOf(event.type)}\n` : ''}data: ${toData(event)}\n\n`;
  }
}

/**
 * The framing of a JSON list that is streamed one object at a time. Gemini uses this format if `alt=sse` is not set.
 */
class JsonList implements EventFraming {
  readonly keepAlive = ' ';
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  cut(piece: string): number {
    return this.#objectEnds(piece).at(-1) ?? 0;
  }

  split(text: string): string[] {
    return splitAt(text, new JsonList().#objectEnds(text));
  }

  dataOf(frame: string): string {
    return fromBrace(frame);
  }

  isLast(frame: string): boolean {
    return frame.trim() === ']';
  }

  write(event: JsonObject, given: string | undefined, isFirst: boolean): string {
    return (isFirst ? '[' : ',\r\n') + (given === undefined ? toData(event) : fromBrace(given));
  }

  #objectEnds(text: string): number[] {
    const ends: number[] = [];
    for (let at = 0; at < text.length; at++) if (this.#endsObject(text[at])) ends.push(at + 1);
    return ends;
  }

  #endsObject(character: string | undefined): boolean {
    if (character === '"' && !this.#isEscaped) this.#isInString = !this.#isInString;
    this.#isEscaped = character === '\\' && !this.#isEscaped;
    if (this.#isInString) return false;
    if (character === '{') this.#depth += 1;
    return character === '}' && --this.#depth === 0;
  }
}

function splitAt(text: string, ends: readonly number[]): string[] {
  const frames = ends.map((end, at) => text.slice(ends[at - 1] ?? 0, end));
  const rest = text.slice(ends.at(-1) ?? 0);
  if (rest !== '') frames.push(rest);
  return frames;
}
