// Rewrites a Gemini answer, replacing each withheld call with a text part.

import { type Json, mapOf, mapsOf } from '../../../json/json.ts';
import type { AnswerRewriter, Notices, ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { partsOf } from './reader.ts';

export class ContentRewriter implements AnswerRewriter {
  readonly #id: string;
  /** The events from the one with the finishReason on. A plain answer is such an event. */
  #closing: Json[] = [];
  /** The parts in the previous answer's closing events. They are sent with the next event. */
  #carried: Json[] = [];

  constructor(id: string) {
    this.#id = id;
  }

  rewrite(events: readonly Json[], _calls: readonly ToolCall[], notices: Notices): Json[] {
    const texts = new Map(
      Array.from(notices, ([{ part }, notice]) => [part, notice ? [{ text: notice.text }] : []]),
    );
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

  goOn(): void {
    const parts = this.#closing.flatMap(({ candidates }) => mapsOf(candidates).flatMap(partsOf));
    this.#carried = parts.filter(({ text }) => text !== '');
    this.#closing = [];
  }

  end(): Json[] {
    return this.#closing;
  }

  #withTexts(event: Json, texts: ReadonlyMap<Json, Json[]>): Json {
    const candidates = mapsOf(event.candidates).map((candidate) => {
      const parts = [
        ...this.#carried.splice(0),
        ...partsOf(candidate).flatMap((part) => texts.get(part) ?? [part]),
      ];
      const content = {
        role: 'model',
        ...mapOf(candidate.content),
        parts: parts.length > 0 ? parts : [{ text: '' }],
      };
      return { ...candidate, content };
    });
    return { ...event, candidates, responseId: this.#id || undefined };
  }
}
