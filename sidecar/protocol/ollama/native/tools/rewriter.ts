// Rewrites an answer of Ollama's own chat, adding a notice to the content for each withheld call.

import { isMap, type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import type { AnswerRewriter, Notices, ToolCall } from '../../../tool-calls/tool-dialect.ts';

export class NativeChatRewriter implements AnswerRewriter {
  /** The line with `done`. A plain answer is such a line. */
  #closing: JsonObject[] = [];
  /** The content in the previous answer's closing line. It is sent with the next line. */
  #carried = '';

  rewrite(events: readonly JsonObject[], _calls: readonly ToolCall[], notices: Notices): JsonObject[] {
    const texts = new Map(Array.from(notices, ([{ part }, notice]) => [part, notice?.text ?? '']));
    return events.flatMap((given) => {
      const event = this.#withTexts(given, texts);
      if (this.#closing.length === 0 && given.done !== true) return [event];
      this.#closing.push(event);
      return [];
    });
  }

  next(): void {
    this.#carried = this.#closing.map(({ message }) => textOf(mapOf(message).content)).join('');
    this.#closing = [];
  }

  end(): JsonObject[] {
    return this.#closing;
  }

  #withTexts(event: JsonObject, texts: ReadonlyMap<JsonObject, string>): JsonObject {
    const { message } = event;
    if (!isMap(message)) return event;
    const calls = mapsOf(message.tool_calls);
    const allowed = calls.filter((call) => !texts.has(call));
    if (allowed.length === calls.length && this.#carried === '') return event;
    const content =
      this.#carried + textOf(message.content) + calls.map((call) => texts.get(call) ?? '').join('');
    this.#carried = '';
    return {
      ...event,
      message: { ...message, content, tool_calls: allowed.length > 0 ? allowed : undefined },
    };
  }
}
