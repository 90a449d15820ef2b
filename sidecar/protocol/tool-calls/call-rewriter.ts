// The base classes for response rewriters. They buffer the closing events and renumber the parts.

import type { JsonObject } from '../json/json.ts';
import type { ModelResponseRewriter, Notices, ToolCall } from './tool-dialect.ts';

/**
 * Maps each fragment of a withheld call to its replacement text. A call's first fragment maps to the notice, and the
 * others map to ''.
 */
export type Texts = ReadonlyMap<JsonObject, string>;

export abstract class CallRewriter implements ModelResponseRewriter {
  /** The response id that the agent has seen. */
  protected readonly id: string;
  protected readonly numbers = new PartNumbers();
  /** The events that end the current response. A non-streaming response counts as one such event. */
  protected closing: JsonObject[] = [];
  protected isFirst = true;

  constructor(id: string) {
    this.id = id;
  }

  abstract rewrite(events: readonly JsonObject[], calls: readonly ToolCall[], notices: Notices): JsonObject[];

  next(): void {
    this.numbers.next();
    this.closing = [];
    this.isFirst = false;
  }

  abstract end(hasCalls: boolean): JsonObject[];
}

/** A rewriter for APIs in which text can replace any fragment of a call. */
export abstract class PieceRewriter extends CallRewriter {
  rewrite(events: readonly JsonObject[], _calls: readonly ToolCall[], notices: Notices): JsonObject[] {
    const texts = new Map<JsonObject, string>();
    for (const [{ pieces = [] }, notice] of notices)
      for (const [at, piece] of pieces.entries()) texts.set(piece, at === 0 ? (notice?.text ?? '') : '');
    return events.flatMap((event) => this.rewriteEvent(event, texts));
  }

  protected abstract rewriteEvent(event: JsonObject, texts: Texts): JsonObject[];

  /** Buffers an event until the end. Returns the events to send to the agent now. */
  protected defer(event: JsonObject): JsonObject[] {
    this.closing.push(event);
    return [];
  }
}

/** Replaces withheld parts with `{text}` parts. */
export function withTexts(parts: readonly JsonObject[], texts: Texts): JsonObject[] {
  return parts
    .filter((part) => texts.get(part) !== '')
    .map((part) => (texts.has(part) ? { text: texts.get(part) } : part));
}

/** Renumbers the parts of a stream, so that the agent sees consecutive indexes even across several responses. */
class PartNumbers {
  #first = 0;
  #next = 0;
  #leftOut: number[] = [];

  /** Maps the provider's index of a part to the index that the agent sees. */
  of(index: number): number {
    const number = this.#toNumber(index);
    this.#next = Math.max(this.#next, number + 1);
    return number;
  }

  /**
   * Returns the index for the notice that replaces a withheld part. Returns an empty list if the part has no notice.
   * Later parts are then renumbered to close the gap.
   */
  forNotice(index: number, hasNotice: boolean): number[] {
    if (hasNotice) return [this.of(index)];
    this.#next = Math.max(this.#next, this.#toNumber(index));
    this.#leftOut.push(index);
    return [];
  }

  /**
   * Call this when the provider gives the next part the same index as a removed part. Later parts then need no
   * renumbering.
   */
  reuse(index: number): void {
    if (this.#leftOut.at(-1) === index) this.#leftOut.pop();
  }

  /** Starts the next response, in which the provider counts from 0 again. */
  next(): void {
    this.#first = this.#next;
    this.#leftOut = [];
  }

  #toNumber(index: number): number {
    return this.#first + index - this.#leftOut.filter((each) => each < index).length;
  }
}
