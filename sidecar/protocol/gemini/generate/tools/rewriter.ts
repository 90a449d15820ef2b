// Rewrites a Gemini response, replacing each withheld call with a text part.

import { type JsonObject, mapOf, mapsOf } from '../../../json/json.ts';
import { PieceRewriter, type Texts, withTexts } from '../../../tool-calls/call-rewriter.ts';
import { partsOf } from './reader.ts';

/** Rewrites Gemini responses. A response ends with the event that has `finishReason`. */
export class ContentRewriter extends PieceRewriter {
  /**
   * The candidates from the previous response's closing events. Their parts and sources are sent with the next event.
   */
  #carried: JsonObject[] = [];

  protected rewriteEvent(given: JsonObject, texts: Texts): JsonObject[] {
    const candidates = mapsOf(given.candidates);
    const isSame =
      texts.size === 0 && this.#carried.length === 0 && (given.responseId ?? this.id) === this.id;
    const event = isSame || candidates.length === 0 ? given : this.#withTexts(given, texts);
    const isClosing = this.closing.length > 0 || candidates.some(({ finishReason }) => finishReason);
    return isClosing ? this.defer(event) : [event];
  }

  override next(): void {
    this.#carried = this.closing.flatMap(({ candidates }) => mapsOf(candidates));
    super.next();
  }

  end(): JsonObject[] {
    return this.closing;
  }

  #withTexts(event: JsonObject, texts: Texts): JsonObject {
    const candidates = mapsOf(event.candidates).map((candidate) => {
      const carried = this.#carried.splice(0);
      const parts = [
        ...carried.flatMap(partsOf).filter(({ text, thoughtSignature }) => text !== '' || thoughtSignature),
        ...withTexts(partsOf(candidate), texts),
      ];
      const { finishReason, finishMessage, ...sources } = Object.assign({}, ...carried);
      const content = {
        role: 'model',
        ...mapOf(candidate.content),
        parts: parts.length > 0 ? parts : [{ text: '' }],
      };
      return { ...sources, ...candidate, content };
    });
    return { ...event, candidates, responseId: this.id || undefined };
  }
}
