// Finds the tool calls in an answer of Ollama's own chat. Each is complete in one line.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, mapsOf, textOf, toArguments } from '../../../json/json.ts';
import { addMessage, thinkingLengthsOf } from '../../../openai/chat/tools/deltas.ts';
import { hasSilentTokens } from '../../../openai/chat/tools/logprobs.ts';
import type { ModelAnswer, ToolCall, ToolCallReader } from '../../../tool-calls/tool-dialect.ts';

/** The parts of the assembled answer are the message without its calls, and then each call. */
export class NativeChatReader implements ToolCallReader {
  isInCall = false;
  readonly #calls: JsonObject[] = [];
  readonly #message: Record<string, unknown> = { role: 'assistant', content: '' };
  #canContinue = false;

  get answer(): ModelAnswer {
    const thinkingLengths = thinkingLengthsOf(this.#message);
    return {
      id: '',
      parts: [this.#message, ...this.#calls],
      canContinue: this.#canContinue,
      thinkingLengths,
    };
  }

  read({ message, logprobs, done, done_reason: reason = 'stop' }: JsonObject): ToolCall[] {
    const calls = mapsOf(mapOf(message).tool_calls);
    addMessage(this.#message, mapOf(message));
    this.isInCall = calls.length === 0 && done !== true && hasSilentTokens(logprobs, mapOf(message));
    this.#canContinue ||= done === true && reason === 'stop';
    return calls.map((part) => {
      this.#calls.push(part);
      const { name, arguments: args } = mapOf(part.function);
      return { part, pieces: [part], index: 0, names: namesOfTool(textOf(name)), args: toArguments(args) };
    });
  }

  end(): ToolCall[] {
    return [];
  }
}
