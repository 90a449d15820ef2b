// Rewrites a response from Ollama's native chat API, adding a notice to the content for each withheld call.

import { isMap, type JsonObject, mapOf, mapsOf } from '../../../json/json.ts';
import { addMessage, merge } from '../../../openai/chat/tools/deltas.ts';
import { hasSilentTokens } from '../../../openai/chat/tools/logprobs.ts';
import { PieceRewriter, type Texts } from '../../../tool-calls/call-rewriter.ts';

/** Rewrites Ollama chat responses. A response ends with the line that has `done`. */
export class NativeChatRewriter extends PieceRewriter {
  /** The message in the previous response's closing line. It is sent with the next line. */
  #carried: Record<string, unknown> | undefined;
  /**
   * The pending notices. They are sent after all the text of a response, so that they mark the end of that response.
   */
  #notices = '';

  protected rewriteEvent(given: JsonObject, texts: Texts): JsonObject[] {
    const event = this.#withTexts(given, texts);
    return this.closing.length > 0 || given.done === true ? this.defer(event) : [event];
  }

  override next(): void {
    this.#carried = {};
    for (const { message } of this.closing) addMessage(this.#carried, mapOf(message));
    super.next();
  }

  end(): JsonObject[] {
    const unfinished = { message: { role: 'assistant', content: this.#notices }, done: false };
    return this.#notices === '' ? this.closing : [unfinished, ...this.closing];
  }

  #withTexts(event: JsonObject, texts: Texts): JsonObject {
    const { message } = event;
    if (!isMap(message)) return event;
    const calls = mapsOf(message.tool_calls);
    const allowed = calls.filter((call) => !texts.has(call));
    const hidesTokens = texts.size > 0 && hasSilentTokens(event.logprobs, message);
    this.#notices += calls.map((call) => texts.get(call) ?? '').join('');
    const content = event.done === true ? this.#notices : '';
    if (allowed.length === calls.length && content === '' && !hidesTokens && this.#carried === undefined)
      return event;
    const whole = this.#carried ?? {};
    this.#carried = undefined;
    addMessage(whole, message);
    merge(whole, { content });
    if (content !== '') this.#notices = '';
    return {
      ...event,
      message: { ...whole, tool_calls: allowed.length > 0 ? allowed : undefined },
      logprobs: hidesTokens ? undefined : event.logprobs,
    };
  }
}
