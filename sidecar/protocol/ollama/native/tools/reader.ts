// Finds the tool calls in an answer of Ollama's own chat. Each is complete in one line.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, mapsOf, textOf, toArguments } from '../../../json/json.ts';
import type { ModelAnswer, ToolCall, ToolCallReader } from '../../../tool-calls/tool-dialect.ts';

/** The parts of the assembled answer are the message without its calls, and then each call. */
export class NativeChatReader implements ToolCallReader {
  readonly isInCall = false;
  readonly #calls: JsonObject[] = [];
  #content = '';
  #thinking = '';
  #canContinue = false;

  get answer(): ModelAnswer {
    const message = { role: 'assistant', content: this.#content, thinking: this.#thinking || undefined };
    return { id: '', parts: [message, ...this.#calls], canContinue: this.#canContinue };
  }

  read({ message, done, done_reason: reason = 'stop' }: JsonObject): ToolCall[] {
    const { content, thinking, tool_calls: calls } = mapOf(message);
    this.#content += textOf(content);
    this.#thinking += textOf(thinking);
    this.#canContinue ||= done === true && reason === 'stop';
    return mapsOf(calls).map((part) => {
      this.#calls.push(part);
      const { name, arguments: args } = mapOf(part.function);
      return { part, index: 0, names: namesOfTool(textOf(name)), args: toArguments(args) };
    });
  }

  end(): ToolCall[] {
    return [];
  }
}
