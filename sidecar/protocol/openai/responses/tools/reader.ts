// Finds the tool calls in a response: items that are complete at their output_item.done.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import { namesOfProviderTool, type ProviderCalls } from '../../../tool-calls/provider-calls.ts';
import type { ModelAnswer, ToolCall, ToolCallReader } from '../../../tool-calls/tool-dialect.ts';
import { isCall, isHosted, toCall } from './call-items.ts';
import { keyOf, repeatedItems } from './same-items.ts';

/** Whether a response may have more to come. */
function isRunning({ status }: JsonObject): boolean {
  return status === 'queued' || status === 'in_progress';
}

export class ResponseReader implements ToolCallReader {
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #items: JsonObject[] = [];
  /** The incomplete calls by key, with their output index. */
  readonly #openCalls = new Map<unknown, [number, JsonObject]>();
  /** The streamed arguments of each function call, by output index. */
  readonly #arguments = new Map<number, string>();
  #id = '';
  #isCompleted = false;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#openCalls.size > 0;
  }

  get answer(): ModelAnswer {
    return { id: this.#id, parts: this.#items, canContinue: this.#isCompleted };
  }

  read(event: JsonObject): ToolCall[] {
    const index = numberOf(event.output_index);
    if (event.type === 'response.function_call_arguments.delta')
      this.#arguments.set(index, (this.#arguments.get(index) ?? '') + textOf(event.delta));
    if (event.type === 'response.function_call_arguments.done' && event.arguments)
      this.#arguments.set(index, textOf(event.arguments));
    if (event.item === undefined) return event.delta === undefined ? this.#readResponse(event) : [];
    const item = mapOf(event.item);
    if (event.type === 'response.output_item.done') return this.#take(index, item);
    if (isCall(item)) this.#openCalls.set(keyOf(item), [index, item]);
    return [];
  }

  end(): ToolCall[] {
    const calls = [...this.#openCalls.values()].flatMap(([index, item]) => this.#take(index, item));
    return calls.map((call) => ({ ...call, args: undefined }));
  }

  /** Reads a whole response object. Some servers send items only there. */
  #readResponse(event: JsonObject): ToolCall[] {
    const response = mapOf(event.response ?? event);
    this.#id ||= textOf(response.id);
    this.#isCompleted ||= event.type === 'response.completed' || response.status === 'completed';
    this.#providerCalls?.report('web_search', mapOf(mapOf(response.tool_usage).web_search).num_requests);
    const output = mapsOf(response.output);
    if (output.length === 0) return [];
    const repeated = repeatedItems(output, this.#items);
    // The arguments of an open call are complete only when its stream reports that.
    const isOpen = (item: JsonObject): boolean => isRunning(response) && this.#openCalls.has(keyOf(item));
    return output.flatMap((item, index) => (repeated[index] || isOpen(item) ? [] : this.#take(index, item)));
  }

  /** Closes an item. If it has no arguments, fills in the streamed ones, because some clients read only those. */
  #close(index: number, item: JsonObject): JsonObject {
    if (!this.#openCalls.delete(keyOf(item)) && isCall(item)) {
      const begun = [...this.#openCalls.values()].find(
        ([at, { name }]) => at === index && name === item.name,
      );
      if (begun !== undefined) this.#openCalls.delete(keyOf(begun[1]));
    }
    const streamed = this.#arguments.get(index);
    this.#arguments.delete(index);
    return item.type === 'function_call' && !item.arguments && streamed
      ? { ...item, arguments: streamed }
      : item;
  }

  #take(index: number, given: JsonObject): ToolCall[] {
    const item = this.#close(index, given);
    this.#items.push(item);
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
