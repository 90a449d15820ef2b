// Finds the tool calls in a message: blocks of type tool_use, which are complete at their content_block_stop.

import { type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { BlockReader } from '../../../tool-calls/block-reader.ts';
import { namesOfProviderTool, namesOfRemoteTool } from '../../../tool-calls/provider-calls.ts';
import type { ModelAnswer, ToolCall } from '../../../tool-calls/tool-dialect.ts';

export class MessageReader extends BlockReader {
  #container: unknown;

  override get answer(): ModelAnswer {
    return { ...super.answer, container: textOf(mapOf(this.#container).id) };
  }

  read(event: JsonObject): ToolCall[] {
    const { index } = event;
    switch (event.type) {
      case 'content_block_start':
        return this.start(index, mapOf(event.content_block), event);
      case 'content_block_delta':
        return this.#add(index, mapOf(event.delta), event);
      case 'content_block_stop':
        return this.stop(index, event);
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
    const { type, name, server_name } = block;
    if (type === 'tool_use') return [{ ...block }, 'agent'];
    if (type === 'server_tool_use') this.providerCalls?.see(namesOfProviderTool(textOf(name)));
    if (type === 'mcp_tool_use') this.providerCalls?.see(namesOfRemoteTool(name, server_name));
    return textOf(type).endsWith('_tool_use') ? [{ ...block }, 'provider'] : [{ ...block }];
  }

  /** Calls that the model's own code makes arrive complete in message_start. */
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
