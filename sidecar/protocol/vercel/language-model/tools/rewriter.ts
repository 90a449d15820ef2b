// Rewrites a response, replacing each withheld call with a text part.

import { isMap, type JsonObject, mapsOf } from '../../../json/json.ts';
import { PieceRewriter, type Texts } from '../../../tool-calls/call-rewriter.ts';

/** The parts that open a stream. The agent gets only those of the first response. */
const OPENING: ReadonlySet<unknown> = new Set(['stream-start', 'response-metadata']);

export class PartRewriter extends PieceRewriter {
  /** The parts of non-streaming responses. */
  readonly #content: JsonObject[] = [];
  #notices = 0;

  protected rewriteEvent(event: JsonObject, texts: Texts): JsonObject[] {
    const text = texts.get(event);
    if (text !== undefined) return text === '' ? [] : this.#toTextEvents(text);
    if (Array.isArray(event.content)) this.#addContent(mapsOf(event.content), texts);
    if (Array.isArray(event.content) || event.type === 'finish') return this.defer(event);
    return this.isFirst || !OPENING.has(event.type) ? [event] : [];
  }

  end(hasCalls: boolean): JsonObject[] {
    return this.closing.map((event) => ({
      ...event,
      ...(Array.isArray(event.content) && { content: this.#content }),
      ...(isMap(event.response) && this.id !== '' && { response: { ...event.response, id: this.id } }),
      finishReason: hasCalls ? event.finishReason : withoutCalls(event.finishReason),
    }));
  }

  #addContent(parts: readonly JsonObject[], texts: Texts): void {
    for (const part of parts) {
      const text = texts.get(part);
      if (text !== '') this.#content.push(text === undefined ? part : { type: 'text', text });
    }
  }

  #toTextEvents(delta: string): JsonObject[] {
    this.#notices += 1;
    const id = `flyball-${this.#notices}`;
    return [
      { type: 'text-start', id },
      { type: 'text-delta', id, delta },
      { type: 'text-end', id },
    ];
  }
}

function withoutCalls(reason: unknown): unknown {
  if (isMap(reason)) return reason.unified === 'tool-calls' ? { unified: 'stop' } : reason;
  return reason === 'tool-calls' ? 'stop' : reason;
}
