// Finds the tool calls in a response from Ollama's native chat API. Each is complete in one line.

import { type JsonObject, mapOf, mapsOf } from '../../../json/json.ts';
import { addMessage, thinkingLengthsOf } from '../../../openai/chat/tools/deltas.ts';
import { hasSilentTokens } from '../../../openai/chat/tools/logprobs.ts';
import { CallReader, toToolCall, type UnfinishedCall } from '../../../tool-calls/call-reader.ts';
import type { ModelResponse, ToolCall } from '../../../tool-calls/tool-dialect.ts';

/**
 * The first part of the assembled response is the message without its tool calls. Each call follows as a separate part.
 */
export class NativeChatReader extends CallReader {
  readonly #message: Record<string, unknown> = { role: 'assistant', content: '' };
  #awaitsCall = false;

  override get isInCall(): boolean {
    return this.#awaitsCall;
  }

  override get response(): ModelResponse {
    const parts = [this.#message, ...this.parts];
    return { ...super.response, parts, thinkingLengths: thinkingLengthsOf(this.#message) };
  }

  read({ message, logprobs, done, done_reason: reason = 'stop' }: JsonObject): ToolCall[] {
    const calls = mapsOf(mapOf(message).tool_calls);
    addMessage(this.#message, mapOf(message));
    this.#awaitsCall = calls.length === 0 && done !== true && hasSilentTokens(logprobs, mapOf(message));
    this.canContinue ||= done === true && reason === 'stop';
    for (const call of calls) this.parts.push(call);
    return calls.map((call) => this.close(this.open(0, call, [call])));
  }

  protected toCall(call: UnfinishedCall): ToolCall {
    const { name, arguments: args } = mapOf(call.part.function);
    return toToolCall(call, name, args);
  }
}
