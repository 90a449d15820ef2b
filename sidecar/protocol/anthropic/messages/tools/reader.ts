// Finds the tool calls in a message: blocks of type tool_use, which are complete at their content_block_stop.

import { type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { BlockReader } from '../../../tool-calls/block-reader.ts';
import type { CallStart, UnfinishedCall } from '../../../tool-calls/call-reader.ts';
import { namesOfProviderTool, namesOfRemoteTool } from '../../../tool-calls/provider-calls.ts';
import type { ModelResponse, ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { runnerOfBlock } from '../tool-types.ts';
import { toActionCall } from './toolsets.ts';

export class MessageReader extends BlockReader {
  #container: unknown;

  override get response(): ModelResponse {
    return { ...super.response, container: textOf(mapOf(this.#container).id) };
  }

  read(event: JsonObject): ToolCall[] {
    const { index } = event;
    switch (event.type) {
      case 'content_block_start':
        return this.start(index, mapOf(event.content_block), event);
      case 'content_block_delta':
        return this.#add(index, mapOf(event.delta), event);
      case 'content_block_stop':
        return event.incomplete === true ? this.#discard(index, event) : this.stop(index, event);
      case 'message_delta':
        return this.#readMessage({ ...mapOf(event.delta), usage: event.usage });
      case 'message_start':
        return this.#readMessage(mapOf(event.message));
      default:
        if (typeof index === 'number') this.claim(index, event);
        return this.#readMessage(event);
    }
  }

  protected useOf(part: JsonObject): JsonObject {
    return part;
  }

  protected toPart(block: JsonObject): [JsonObject, ('agent' | 'provider')?] {
    const runner = runnerOfBlock(block.type);
    if (runner === 'provider') this.providerCalls?.record(namesAtProvider(block));
    if (runner === 'provider' || runner === 'agent') return [{ ...block }, runner];
    if (!isUnknownCall(block)) return [{ ...block }];
    // The agent may run a call of an unknown type, so it is decided like the agent's own tool calls.
    this.providerCalls?.recordUnknown(textOf(block.type));
    return [{ ...block }, 'agent'];
  }

  /** The action of a toolset depends on its arguments, and on the actions before it. */
  protected override startOf(call: UnfinishedCall): CallStart | undefined {
    return call.part.type === 'tool_use' && !call.part.toolset_name ? super.startOf(call) : undefined;
  }

  protected override toCall(unfinished: UnfinishedCall): ToolCall {
    const call = super.toCall(unfinished);
    const { type, name, toolset_name } = call.part;
    if (type !== 'tool_use')
      return { ...call, names: name ? call.names : [textOf(type)], lacksErrorResult: true };
    return textOf(toolset_name) === '' ? call : toActionCall(call, textOf(toolset_name));
  }

  /**
   * Discards an incomplete block. It is not part of the message, and a resumed response resends it from the start. Its
   * call is marked as stray, and counts only once it is complete. It must not be forwarded, because the SDK would merge
   * it with the next block, even if that is the denial notice.
   */
  #discard(index: unknown, event: JsonObject): ToolCall[] {
    const part = this.at(index) ?? {};
    if (this.parts.at(-1) === part) {
      this.parts.pop();
      if (runnerOfBlock(part.type) === 'provider') this.providerCalls?.forgetLast();
    }
    return this.stop(index, event).map((call) => ({ ...call, names: [], args: undefined }));
  }

  /**
   * Reads the message in `message_start`. If the model's own code makes tool calls, they arrive complete in that event.
   */
  #readMessage({ id, stop_reason, usage, content, container }: JsonObject): ToolCall[] {
    this.id ||= textOf(id);
    this.#container = container ?? this.#container;
    const used = mapOf(mapOf(usage).server_tool_use);
    this.providerCalls?.report('web_search', used.web_search_requests);
    this.providerCalls?.report('web_fetch', used.web_fetch_requests);
    return this.readWhole(mapsOf(content), stop_reason);
  }

  #add(index: unknown, { type, ...delta }: JsonObject, event: JsonObject): ToolCall[] {
    if (delta.partial_json !== undefined) return this.addInput(index, textOf(delta.partial_json), event);
    const part = this.at(index);
    if (this.claim(index, event) || part === undefined) return [];
    if (type === 'citations_delta') part.citations = [...mapsOf(part.citations), delta.citation];
    else if (type === 'signature_delta' || type === 'compaction_delta') Object.assign(part, delta);
    else
      for (const [field, text] of Object.entries(delta))
        if (typeof text === 'string') part[field] = textOf(part[field]) + text;
    return [];
  }
}

function namesAtProvider({ type, name, server_name }: JsonObject): string[] {
  return type === 'mcp_tool_use' ? namesOfRemoteTool(name, server_name) : namesOfProviderTool(textOf(name));
}

function isUnknownCall({ type, input }: JsonObject): boolean {
  return runnerOfBlock(type) === undefined && (input !== undefined || textOf(type).endsWith('tool_use'));
}
