// Finds the tool calls in a message: blocks of type tool_use, which are complete at their content_block_stop.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import {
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

/** `input` is the JSON text of the block's deltas. */
type Block = { readonly part: Record<string, unknown>; input: string };

export class MessageReader implements ToolCallReader {
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #blocks = new Map<number, Block>();
  readonly #openCalls = new Set<number>();
  #id = '';
  #stopReason: unknown;
  #container: unknown;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#openCalls.size > 0;
  }

  get answer(): ModelAnswer {
    const parts = Array.from(this.#blocks.values(), ({ part }) => part);
    return {
      id: this.#id,
      parts,
      container: textOf(mapOf(this.#container).id),
      canContinue: this.#stopReason === 'tool_use' || this.#stopReason === 'end_turn',
    };
  }

  read(event: JsonObject): ToolCall[] {
    const index = numberOf(event.index);
    switch (event.type) {
      case 'content_block_start':
        return this.#start(index, mapOf(event.content_block));
      case 'content_block_delta':
        this.#add(index, mapOf(event.delta));
        return [];
      case 'content_block_stop':
        return this.#stop(index);
      case 'message_delta':
        return this.#readMessage({ ...mapOf(event.delta), usage: event.usage });
      case 'message_start':
        return this.#readMessage(mapOf(event.message));
      default:
        return this.#readMessage(event);
    }
  }

  end(): ToolCall[] {
    return [...this.#openCalls].flatMap((index) => this.#stop(index));
  }

  /** Calls that the model's own code makes arrive complete in message_start. */
  #readMessage({ id, stop_reason, usage, content, container }: JsonObject): ToolCall[] {
    this.#id ||= textOf(id);
    this.#stopReason = stop_reason ?? this.#stopReason;
    this.#container = container ?? this.#container;
    const used = mapOf(mapOf(usage).server_tool_use);
    this.#providerCalls?.report('web_search', used.web_search_requests);
    this.#providerCalls?.report('web_fetch', used.web_fetch_requests);
    return mapsOf(content).flatMap((block, index) => [...this.#start(index, block), ...this.#stop(index)]);
  }

  /** Starts a block. Returns any call that was left open at the same index. */
  #start(index: number, block: JsonObject): ToolCall[] {
    const unfinished = this.#stop(index);
    const name = textOf(block.name);
    this.#blocks.set(index, { part: { ...block }, input: '' });
    if (block.type === 'tool_use') this.#openCalls.add(index);
    if (block.type === 'server_tool_use') this.#providerCalls?.see(namesOfProviderTool(name));
    if (block.type === 'mcp_tool_use')
      this.#providerCalls?.see([...namesOfTool(name, textOf(block.server_name)), 'remote_mcp']);
    return unfinished;
  }

  #add(index: number, delta: JsonObject): void {
    const block = this.#blocks.get(index);
    if (block === undefined) return;
    const { part } = block;
    if (delta.type === 'input_json_delta') block.input += textOf(delta.partial_json);
    else if (delta.type === 'citations_delta') part.citations = [...mapsOf(part.citations), delta.citation];
    else
      for (const [field, text] of Object.entries(delta))
        if (field !== 'type' && typeof text === 'string') part[field] = textOf(part[field]) + text;
  }

  #stop(index: number): ToolCall[] {
    const block = this.#blocks.get(index);
    if (block === undefined) return [];
    const { part, input } = block;
    if (input !== '') part.input = mapOf(parseExactly(input));
    if (!this.#openCalls.delete(index)) return [];
    return [{ part, index, names: namesOfTool(textOf(part.name)), args: toArguments(input || part.input) }];
  }
}
