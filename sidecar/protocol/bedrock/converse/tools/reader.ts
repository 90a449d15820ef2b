// Finds the tool calls in an answer of converse: `toolUse` blocks, which are complete at their contentBlockStop.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { Blocks } from '../../../tool-calls/blocks.ts';
import { namesOfProviderTool, type ProviderCalls } from '../../../tool-calls/provider-calls.ts';
import type { ModelAnswer, ToolCall, ToolCallReader } from '../../../tool-calls/tool-dialect.ts';

export class ConverseReader implements ToolCallReader {
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #blocks = new Blocks(({ toolUse }) => mapOf(toolUse));
  #stopReason: unknown;
  /** The answer has a block that is not assembled, such as an image or the result of a provider's tool. */
  #lacksPart = false;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#blocks.calls.all.length > 0;
  }

  get answer(): ModelAnswer {
    const hasStopped = this.#stopReason === 'tool_use' || this.#stopReason === 'end_turn';
    return {
      id: '',
      parts: this.#blocks.parts.map(withCitations),
      canContinue: hasStopped && !this.#lacksPart,
    };
  }

  read(event: JsonObject): ToolCall[] {
    const { contentBlockStart: start, contentBlockDelta: delta, contentBlockStop: stop } = event;
    if (isMap(start)) return this.#start(start.contentBlockIndex, mapOf(start.start), event);
    if (isMap(delta)) return this.#add(delta.contentBlockIndex, mapOf(delta.delta), event);
    if (isMap(stop)) return this.#blocks.stop(stop.contentBlockIndex, event);
    this.#stopReason = mapOf(event.messageStop ?? event).stopReason ?? this.#stopReason;
    return blocksOfAnswer(event).flatMap((block, index) => [
      ...this.#start(index, block, block),
      ...this.#blocks.stop(index),
    ]);
  }

  end(): ToolCall[] {
    return this.#blocks.end();
  }

  #start(index: unknown, block: JsonObject, piece: JsonObject): ToolCall[] {
    const { toolUse } = block;
    if (!isMap(toolUse)) return this.#blocks.start(index, { ...block }, piece);
    const runner = toolUse.type === 'server_tool_use' ? 'provider' : 'agent';
    if (runner === 'provider') this.#providerCalls?.see(namesOfProviderTool(textOf(toolUse.name)));
    return this.#blocks.start(
      index,
      { ...block, toolUse: { ...toolUse }, id: toolUse.toolUseId },
      piece,
      runner,
    );
  }

  #add(
    index: unknown,
    { text, toolUse, reasoningContent, citation }: JsonObject,
    event: JsonObject,
  ): ToolCall[] {
    if (toolUse !== undefined) return this.#blocks.addInput(index, textOf(mapOf(toolUse).input), event);
    if (this.#blocks.claim(index, event)) return [];
    // Text and reasoning have no event that starts them.
    const known = this.#blocks.at(index);
    const part = known && !known.toolUse ? known : {};
    if (typeof text === 'string') part.text = textOf(part.text) + text;
    else if (isMap(reasoningContent))
      part.reasoningContent = addReasoning(mapOf(part.reasoningContent), reasoningContent);
    else if (isMap(citation)) part.citations = [...listOf(part.citations), citation];
    else this.#lacksPart = true;
    return part === known ? [] : this.#blocks.start(index, part, event);
  }
}

/** The blocks of a plain answer; none for an event of a stream. */
export function blocksOfAnswer({ output }: JsonObject): JsonObject[] {
  return mapsOf(mapOf(mapOf(output).message).content);
}

function addReasoning(known: JsonObject, { text, signature, redactedContent }: JsonObject): JsonObject {
  if (redactedContent !== undefined) {
    const pieces = [known.redactedContent, redactedContent].map((each) =>
      Buffer.from(textOf(each), 'base64'),
    );
    return {
      redactedContent: known.redactedContent ? Buffer.concat(pieces).toString('base64') : redactedContent,
    };
  }
  const before = mapOf(known.reasoningText);
  const signed = textOf(before.signature) + textOf(signature);
  return { reasoningText: { text: textOf(before.text) + textOf(text), signature: signed || undefined } };
}

/** A streamed text with citations is a block of another kind in a request. */
function withCitations(part: JsonObject): JsonObject {
  const { text, citations } = part;
  return citations === undefined ? part : { citationsContent: { content: [{ text }], citations } };
}
