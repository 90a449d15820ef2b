// Rewrites a Gemini answer, replacing each withheld call with a text part.

import { type JsonObject, mapOf, mapsOf } from '../../../json/json.ts';
import type { AnswerRewriter, Notices, ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { type Texts, textsOf, withTexts } from '../../../tool-calls/unfinished-calls.ts';
import { partsOf } from './reader.ts';

export class ContentRewriter implements AnswerRewriter {
  readonly #id: string;
  /** The events from the one with the finishReason on. A plain answer is such an event. */
  #closing: JsonObject[] = [];
  /** The candidates of the previous answer's closing events. Their parts and sources go with the next event. */
  #carried: JsonObject[] = [];

  constructor(id: string) {
    this.#id = id;
  }

  rewrite(events: readonly JsonObject[], _calls: readonly ToolCall[], notices: Notices): JsonObject[] {
    const texts = textsOf(notices);
    return events.flatMap((given) => {
      const candidates = mapsOf(given.candidates);
      const isSame =
        texts.size === 0 && this.#carried.length === 0 && (given.responseId ?? this.#id) === this.#id;
      const event = isSame || candidates.length === 0 ? given : this.#withTexts(given, texts);
      if (this.#closing.length === 0 && !candidates.some(({ finishReason }) => finishReason)) return [event];
      this.#closing.push(event);
      return [];
    });
  }

  next(): void {
    this.#carried = this.#closing.flatMap(({ candidates }) => mapsOf(candidates));
    this.#closing = [];
  }

  end(): JsonObject[] {
    return this.#closing;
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
    return { ...event, candidates, responseId: this.#id || undefined };
  }
}
