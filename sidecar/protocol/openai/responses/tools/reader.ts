// The tool calls of a response: items that are whole at their output_item.done.

import { namesOfTool } from '../../../../../core/tool-name.ts';
import { type Json, mapOf, mapsOf, numberOf, textOf } from '../../../tool-calls/json.ts';
import { namesOfProviderTool, type ProviderCalls } from '../../../tool-calls/provider-calls.ts';
import type { ModelAnswer, ToolCall, ToolCallReader } from '../../../tool-calls/tool-dialect.ts';
import { isCall, isHosted, toCall } from './call-items.ts';

/** Whether a response may have more to come. */
export function isRunning({ status }: Json): boolean {
  return status === 'queued' || status === 'in_progress';
}

/** By what an item is known in the whole response that ends a stream. */
export function keyOf(item: Json): unknown {
  return item.call_id ?? item.id ?? item.name;
}

export class ResponseReader implements ToolCallReader {
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #items: Json[] = [];
  /** By their keys, with their numbers. */
  readonly #openCalls = new Map<unknown, [number, Json]>();
  #id = '';
  #isCompleted = false;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#openCalls.size > 0;
  }

  get answer(): ModelAnswer {
    return { id: this.#id, parts: this.#items, canGoOn: this.#isCompleted };
  }

  read(event: Json): ToolCall[] {
    if (event.item === undefined) return event.delta === undefined ? this.#readResponse(event) : [];
    const item = mapOf(event.item);
    const index = numberOf(event.output_index);
    if (event.type === 'response.output_item.done') return this.#take(index, item);
    if (isCall(item)) this.#openCalls.set(keyOf(item), [index, item]);
    return [];
  }

  end(): ToolCall[] {
    const calls = [...this.#openCalls.values()].flatMap(([index, item]) => this.#take(index, item));
    return calls.map((call) => ({ ...call, args: undefined }));
  }

  /** Some servers have items only here. */
  #readResponse(event: Json): ToolCall[] {
    const response = mapOf(event.response ?? event);
    this.#id ||= textOf(response.id);
    this.#isCompleted ||= event.type === 'response.completed' || response.status === 'completed';
    this.#providerCalls?.report('web_search', mapOf(mapOf(response.tool_usage).web_search).num_requests);
    const known = new Set(this.#items.map(keyOf));
    // The arguments of an open call are not whole before its stream says so.
    if (isRunning(response)) for (const key of this.#openCalls.keys()) known.add(key);
    return mapsOf(response.output).flatMap((item, index) =>
      known.has(keyOf(item)) ? [] : this.#take(index, item),
    );
  }

  #take(index: number, item: Json): ToolCall[] {
    this.#items.push(item);
    this.#openCalls.delete(keyOf(item));
    if (isCall(item)) return [toCall(item, index)];
    const type = textOf(item.type);
    if (type === 'mcp_call')
      this.#providerCalls?.see([...namesOfTool(textOf(item.name), textOf(item.server_label)), 'remote_mcp']);
    else if (isHosted(item)) this.#providerCalls?.see(['code_execution', 'shell']);
    else if (type.endsWith('_call'))
      this.#providerCalls?.see(namesOfProviderTool(type.slice(0, -'_call'.length)));
    return [];
  }
}
