// Finds the tool calls in a message: blocks of type tool_use, which are complete at their content_block_stop.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { Blocks } from '../../../tool-calls/blocks.ts';
import { namesOfProviderTool, type ProviderCalls } from '../../../tool-calls/provider-calls.ts';
import type { ModelAnswer, ToolCall, ToolCallReader } from '../../../tool-calls/tool-dialect.ts';

export class MessageReader implements ToolCallReader {
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #blocks = new Blocks((part) => part);
  #id = '';
  #stopReason: unknown;
  #container: unknown;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#blocks.calls.all.length > 0;
  }

  get answer(): ModelAnswer {
    return {
      id: this.#id,
      parts: this.#blocks.parts,
      container: textOf(mapOf(this.#container).id),
      canContinue: this.#stopReason === 'tool_use' || this.#stopReason === 'end_turn',
    };
  }

  read(event: JsonObject): ToolCall[] {
    const { index } = event;
    switch (event.type) {
      case 'content_block_start':
        return this.#start(index, mapOf(event.content_block), event);
      case 'content_block_delta':
        return this.#add(index, mapOf(event.delta), event);
      case 'content_block_stop':
        return this.#blocks.stop(index, event);
      case 'message_delta':
        return this.#readMessage({ ...mapOf(event.delta), usage: event.usage });
      case 'message_start':
        return this.#readMessage(mapOf(event.message));
      default:
        if (typeof index === 'number') this.#blocks.claim(index, event);
        return this.#readMessage(event);
    }
  }

  end(): ToolCall[] {
    return this.#blocks.end();
  }

  /** Calls that the model's own code makes arrive complete in message_start. */
  #readMessage({ id, stop_reason, usage, content, container }: JsonObject): ToolCall[] {
    this.#id ||= textOf(id);
    this.#stopReason = stop_reason ?? this.#stopReason;
    this.#container = container ?? this.#container;
    const used = mapOf(mapOf(usage).server_tool_use);
    this.#providerCalls?.report('web_search', used.web_search_requests);
    this.#providerCalls?.report('web_fetch', used.web_fetch_requests);
    return mapsOf(content).flatMap((block, index) => [
      ...this.#start(index, block, block),
      ...this.#blocks.stop(index),
    ]);
  }

  #start(index: unknown, block: JsonObject, piece: JsonObject): ToolCall[] {
    const name = textOf(block.name);
    if (block.type === 'server_tool_use') this.#providerCalls?.see(namesOfProviderTool(name));
    if (block.type === 'mcp_tool_use')
      this.#providerCalls?.see([...namesOfTool(name, textOf(block.server_name)), 'remote_mcp']);
    const runner = textOf(block.type).endsWith('_tool_use') ? 'provider' : undefined;
    return this.#blocks.start(index, { ...block }, piece, block.type === 'tool_use' ? 'agent' : runner);
  }

  #add(index: unknown, { type, ...delta }: JsonObject, event: JsonObject): ToolCall[] {
    if (delta.partial_json !== undefined)
      return this.#blocks.addInput(index, textOf(delta.partial_json), event);
    const part = this.#blocks.at(index);
    if (this.#blocks.claim(index, event) || part === undefined) return [];
    if (type === 'citations_delta') part.citations = [...mapsOf(part.citations), delta.citation];
    else if (type === 'signature_delta' || type === 'compaction_delta') Object.assign(part, delta);
    else
      for (const [field, text] of Object.entries(delta))
        if (typeof text === 'string') part[field] = textOf(part[field]) + text;
    return [];
  }
}
