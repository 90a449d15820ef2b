// Finds the top-level fields of an event without parsing their values.

import { scanAgain } from '../../protocol/json/json-outline.ts';
import { startsWith } from '../../protocol/json/json-tokens.ts';

/** The byte range of a value within its event. */
export type ValueSpan = { readonly start: number; readonly end: number };

/** Maximum length of a string field that is read. It exceeds any event type, id or model name. */
const MAX_TEXT_BYTES = 1_024;

/** Maximum number of top-level fields. No real event has this many. */
const MAX_FIELDS = 256;

export class EventFields {
  readonly bytes: Buffer;
  readonly #spans: ReadonlyMap<string, ValueSpan>;

  private constructor(bytes: Buffer, spans: ReadonlyMap<string, ValueSpan>) {
    this.bytes = bytes;
    this.#spans = spans;
  }

  /**
   * Indexes an event's fields. Returns undefined unless the event is a single JSON object. Also returns undefined if
   * two keys are equal ignoring case, because servers disagree on which duplicate wins.
   */
  static of(bytes: Buffer): EventFields | undefined {
    const scan = scanAgain(bytes);
    const spans = new Map<string, ValueSpan>();
    if (!scan.enterObject()) return undefined;
    while (scan.nextKey()) {
      const name = scan.keyText()?.toUpperCase().toLowerCase();
      if (name === undefined || spans.has(name) || spans.size === MAX_FIELDS) return undefined;
      scan.peek();
      const start = scan.pos;
      scan.skip();
      spans.set(name, { start, end: scan.pos });
    }
    return scan.atEnd() ? new EventFields(bytes, spans) : undefined;
  }

  span(name: string): ValueSpan | undefined {
    return this.#spans.get(name);
  }

  /** The JSON text of a field; empty if it is absent. */
  value(name: string): Buffer {
    const { start = 0, end = 0 } = this.span(name) ?? {};
    return this.bytes.subarray(start, end);
  }

  /** Returns the field's value if it is a short string, and '' otherwise. */
  text(name: string): string {
    return scanAgain(this.value(name)).readString(MAX_TEXT_BYTES) ?? '';
  }
}

const LEADING_TYPE = /^\{"type":"([\w.]+)"/;

/**
 * The most common event type. It is matched by comparing bytes, which takes a third of the time of the LEADING_TYPE
 * regular expression.
 */
export const TEXT_DELTA = 'response.output_text.delta';
const TEXT_DELTA_START = Buffer.from(`{"type":"${TEXT_DELTA}"`);

/**
 * Returns the type of an upstream event, or '' if it has none. Nearly all events start with their type, so they need no
 * full scan.
 */
export function typeOf(event: Buffer): string {
  if (startsWith(event, 0, TEXT_DELTA_START)) return TEXT_DELTA;
  return LEADING_TYPE.exec(event.toString('latin1', 0, 96))?.[1] ?? EventFields.of(event)?.text('type') ?? '';
}

/** Returns the event's response id, or '' if it has none. */
export function responseIdOf(event: EventFields | undefined): string {
  return event === undefined
    ? ''
    : (EventFields.of(event.value('response'))?.text('id') ?? event.text('response_id'));
}
