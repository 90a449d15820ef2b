// Finds the tool calls in an answer of converse: `toolUse` blocks, which are complete at their contentBlockStop.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import {
  isMap,
  type JsonObject,
  mapOf,
  mapsOf,
  numberOf,
  parseExactly,
  textOf,
  toArguments,
} from '../../../json/json.ts';
import { namesOfProviderTool, type ProviderCalls } from '../../../tool-calls/provider-calls.ts';
import type { ModelAnswer, ToolCall, ToolCallReader } from '../../../tool-calls/tool-dialect.ts';

export class ConverseReader implements ToolCallReader {
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #parts = new Map<number, JsonObject>();
  /** The JSON text so far of each call that is not complete. */
  readonly #inputs = new Map<number, string>();
  #stopReason: unknown;
  /** The answer has a block that is not assembled, such as an image or the result of a provider's tool. */
  #lacksPart = false;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#inputs.size > 0;
  }

  get answer(): ModelAnswer {
    const hasStopped = this.#stopReason === 'tool_use' || this.#stopReason === 'end_turn';
    return { id: '', parts: [...this.#parts.values()], canContinue: hasStopped && !this.#lacksPart };
  }

  read(event: JsonObject): ToolCall[] {
    const { contentBlockStart: start, contentBlockDelta: delta, contentBlockStop: stop } = event;
    if (isMap(start)) return this.#start(numberOf(start.contentBlockIndex), mapOf(start.start));
    if (isMap(stop)) return this.#stop(numberOf(stop.contentBlockIndex));
    if (isMap(delta)) this.#add(numberOf(delta.contentBlockIndex), mapOf(delta.delta));
    this.#stopReason = mapOf(event.messageStop ?? event).stopReason ?? this.#stopReason;
    return blocksOfAnswer(event).flatMap((block, index) => [
      ...this.#start(index, block),
      ...this.#stop(index),
    ]);
  }

  end(): ToolCall[] {
    return [...this.#inputs.keys()].flatMap((index) => this.#stop(index));
  }

  /** Starts a block. Returns any call that was left open at the same index. */
  #start(index: number, block: JsonObject): ToolCall[] {
    const unfinished = this.#stop(index);
    const { toolUse } = block;
    this.#parts.set(index, isMap(toolUse) ? { ...block, id: toolUse.toolUseId } : block);
    if (!isMap(toolUse)) return unfinished;
    if (toolUse.type === 'server_tool_use')
      this.#providerCalls?.see(namesOfProviderTool(textOf(toolUse.name)));
    else this.#inputs.set(index, '');
    return unfinished;
  }

  #add(index: number, { text, toolUse, reasoningContent, citation }: JsonObject): void {
    const part = this.#parts.get(index) ?? {};
    const input = this.#inputs.get(index);
    if (input !== undefined) this.#inputs.set(index, input + textOf(mapOf(toolUse).input));
    else if (typeof text === 'string') this.#parts.set(index, { text: textOf(part.text) + text });
    else if (isMap(reasoningContent)) this.#parts.set(index, withReasoning(part, reasoningContent));
    else this.#lacksPart ||= citation === undefined;
  }

  #stop(index: number): ToolCall[] {
    const input = this.#inputs.get(index);
    if (input === undefined) return [];
    this.#inputs.delete(index);
    const started = this.#parts.get(index) ?? {};
    const toolUse = mapOf(started.toolUse);
    const parsed = input === '' ? (toolUse.input ?? {}) : mapOf(parseExactly(input));
    const part = { ...started, toolUse: { ...toolUse, input: parsed } };
    this.#parts.set(index, part);
    return [{ part, index, names: namesOfTool(textOf(toolUse.name)), args: toArguments(input || parsed) }];
  }
}

/** The blocks of a plain answer; none for an event of a stream. */
export function blocksOfAnswer({ output }: JsonObject): JsonObject[] {
  return mapsOf(mapOf(mapOf(output).message).content);
}

function withReasoning(part: JsonObject, { text, signature, redactedContent }: JsonObject): JsonObject {
  if (redactedContent !== undefined) return { reasoningContent: { redactedContent } };
  const known = mapOf(mapOf(part.reasoningContent).reasoningText);
  const signed = textOf(known.signature) + textOf(signature);
  const reasoningText = {
    text: textOf(known.text) + textOf(text),
    ...(signed !== '' && { signature: signed }),
  };
  return { reasoningContent: { reasoningText } };
}
