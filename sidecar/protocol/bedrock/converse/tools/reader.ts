// Finds the tool calls in a Converse response: `toolUse` blocks, which are complete at their contentBlockStop.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import { BlockReader } from '../../../tool-calls/block-reader.ts';
import type { UnfinishedCall } from '../../../tool-calls/call-reader.ts';
import { namesOfProviderTool } from '../../../tool-calls/provider-calls.ts';
import { type ModelResponse, type ToolCall, toStray } from '../../../tool-calls/tool-dialect.ts';
import { runnerOfBlock } from './tool-types.ts';

export class ConverseReader extends BlockReader {
  /**
   * Whether the response has a block that this reader does not assemble, such as an image or a provider tool result.
   */
  #lacksPart = false;

  override get response(): ModelResponse {
    return {
      id: '',
      parts: this.parts.map(withCitations),
      canContinue: this.canContinue && !this.#lacksPart,
    };
  }

  read(event: JsonObject): ToolCall[] {
    const { contentBlockStart: start, contentBlockDelta: delta, contentBlockStop: stop } = event;
    if (isMap(start)) return this.start(start.contentBlockIndex, mapOf(start.start), event);
    if (isMap(delta)) return this.#add(delta.contentBlockIndex, mapOf(delta.delta), event);
    if (isMap(stop)) return this.stop(stop.contentBlockIndex, event);
    return this.readWhole(blocksOfResponse(event), mapOf(event.messageStop ?? event).stopReason);
  }

  protected useOf({ toolUse }: JsonObject): JsonObject {
    return mapOf(toolUse);
  }

  protected toPart(block: JsonObject): [JsonObject, ('agent' | 'provider')?] {
    const { toolUse } = block;
    const unknown = unknownCallIn(block);
    if (unknown !== undefined) {
      this.providerCalls?.recordUnknown(unknown);
      this.#lacksPart = true;
      return [{ ...block }, 'agent'];
    }
    if (!isMap(toolUse)) return [{ ...block }];
    const runner = toolUse.type === 'server_tool_use' ? 'provider' : 'agent';
    if (runner === 'provider') this.providerCalls?.record(namesOfProviderTool(textOf(toolUse.name)));
    return [{ ...block, toolUse: { ...toolUse }, id: toolUse.toolUseId }, runner];
  }

  /** A call of an unknown type has no name that a rule could match, so it counts as stray. */
  protected override toCall(unfinished: UnfinishedCall): ToolCall {
    const call = super.toCall(unfinished);
    return unknownCallIn(call.part) === undefined ? call : { ...call, names: [], args: undefined };
  }

  #add(index: unknown, delta: JsonObject, event: JsonObject): ToolCall[] {
    const { text, toolUse, reasoningContent, citation } = delta;
    if (toolUse !== undefined) return this.addInput(index, textOf(mapOf(toolUse).input), event);
    if (this.claim(index, event)) return [];
    if (unknownCallIn(delta) !== undefined) return [toStray(event, numberOf(index))];
    // Text and reasoning blocks have no start event.
    const known = this.at(index);
    const part = known && !known.toolUse ? known : {};
    if (typeof text === 'string') part.text = textOf(part.text) + text;
    else if (isMap(reasoningContent))
      part.reasoningContent = addReasoning(mapOf(part.reasoningContent), reasoningContent);
    else if (isMap(citation)) part.citations = [...listOf(part.citations), citation];
    else this.#lacksPart = true;
    return part === known ? [] : this.start(index, part, event);
  }
}

function unknownCallIn(block: JsonObject): string | undefined {
  return Object.keys(block).find(
    (member) => /(?:Use|Call)$/.test(member) && runnerOfBlock(member) === undefined,
  );
}

/** Returns the content blocks of a non-streaming response, or none for a stream event. */
export function blocksOfResponse({ output }: JsonObject): JsonObject[] {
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

/** Converts streamed text that has citations to the block format used in requests. */
function withCitations(part: JsonObject): JsonObject {
  const { text, citations } = part;
  return citations === undefined ? part : { citationsContent: { content: [{ text }], citations } };
}
