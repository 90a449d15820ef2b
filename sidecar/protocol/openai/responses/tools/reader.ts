// Finds the tool calls in a response: items that are complete at their output_item.done.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { isMap, type JsonObject, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import { namesOfProviderTool, type ProviderCalls } from '../../../tool-calls/provider-calls.ts';
import {
  type ModelAnswer,
  type ToolCall,
  type ToolCallReader,
  toStray,
  UnreadableAnswer,
} from '../../../tool-calls/tool-dialect.ts';
import { isCall, isHosted, toCall } from './call-items.ts';
import { repeatedItems } from './same-items.ts';

const ARGUMENTS_EVENT = /^response\.(function_call_arguments|custom_tool_call_input)\./;
const TEXT_EVENT = /^response\.(output_text|content_part|reasoning|refusal)/;

/** Each event is compared with every open call, and kept for each that it may belong to. */
const MAX_OPEN_CALLS = 128;

/** A call in a stream. Its item has only an id while nothing but arguments has arrived. */
type Streamed = {
  item: JsonObject;
  readonly index: unknown;
  readonly pieces: JsonObject[];
  arguments: string;
};

/** Whether a response may have more to come. */
function isRunning({ status }: JsonObject): boolean {
  return status === 'queued' || status === 'in_progress';
}

export class ResponseReader implements ToolCallReader {
  readonly #providerCalls: ProviderCalls | undefined;
  readonly #items: JsonObject[] = [];
  readonly #open = new Set<Streamed>();
  readonly #closedIds = new Set<unknown>();
  #id = '';
  #isCompleted = false;

  constructor(providerCalls: ProviderCalls | undefined) {
    this.#providerCalls = providerCalls;
  }

  get isInCall(): boolean {
    return this.#open.size > 0;
  }

  get answer(): ModelAnswer {
    return { id: this.#id, parts: this.#items, canContinue: this.#isCompleted };
  }

  read(event: JsonObject): ToolCall[] {
    const { type, item, output_index: index } = event;
    if (!isMap(item))
      return event.response || event.output ? this.#readResponse(event) : this.#readPiece(event);
    if (type === 'response.output_item.done') return this.#take(item, index, [event]);
    if (!isCall(item)) return [];
    const begun = this.#begunAs(item, index);
    const call = begun && !isCall(begun.item) ? begun : this.#begin(item, index);
    call.item = item;
    call.pieces.push(event);
    return [];
  }

  /** Arguments without a call, and a repeated start of a finished one, are strays. */
  end(): ToolCall[] {
    return [...this.#open].flatMap(({ item, index, pieces }): ToolCall[] =>
      isCall(item) && !this.#closedIds.has(item.call_id ?? item.id)
        ? this.#take(item, index, []).map((call) => ({ ...call, args: undefined }))
        : [{ ...toStray(item, numberOf(index)), pieces }],
    );
  }

  /** A piece that fits several calls equally well belongs to each, so it passes only if all of them are allowed. */
  #readPiece(event: JsonObject): ToolCall[] {
    const { item_id: id, output_index: index } = event;
    const type = textOf(event.type);
    const isArguments = ARGUMENTS_EVENT.test(type);
    if (TEXT_EVENT.test(type) || (!isArguments && id === undefined && index === undefined)) return [];
    const open = [...this.#open];
    if (this.#closedIds.has(id) && bestFits(open, { id }).length === 0) return [toStray(event, 0)];
    const fits = bestFits(open, { id }, index);
    const owners = fits.length === 0 && isArguments ? this.#mayOwn(id, index) : fits;
    for (const { pieces } of owners) pieces.push(event);
    const last = owners.at(-1);
    if (last && isArguments) last.arguments = textOf(event.arguments) || last.arguments + textOf(event.delta);
    return [];
  }

  /** The calls that may own arguments whose labels are new: the open ones with no other index, else one yet to come. */
  #mayOwn(id: unknown, index: unknown): Streamed[] {
    const calls = [...this.#open].filter((call) => index === undefined || call.index === undefined);
    return calls.length > 0 ? calls : [this.#begin({ id }, index)];
  }

  #begin(item: JsonObject, index: unknown): Streamed {
    if (this.#open.size >= MAX_OPEN_CALLS)
      throw new UnreadableAnswer(`it has more than ${MAX_OPEN_CALLS} unfinished ones`);
    const call = { item, index, pieces: [], arguments: '' };
    this.#open.add(call);
    return call;
  }

  /** The open call that this item continues. Some servers give it other ids each time. */
  #begunAs(item: JsonObject, index: unknown): Streamed | undefined {
    const alike = [...this.#open].filter((call) => (call.item.name || item.name) === item.name);
    return (
      bestFits(alike, item, index)[0] ?? alike.find((call) => call.index === undefined && isCall(call.item))
    );
  }

  /** Reads a whole response object. Some servers send items only there. */
  #readResponse(event: JsonObject): ToolCall[] {
    const response = mapOf(event.response ?? event);
    this.#id ||= textOf(response.id);
    this.#isCompleted ||=
      event.type === 'response.completed' ||
      response.status === 'completed' ||
      (event.type === 'response.done' && !response.status);
    this.#providerCalls?.report('web_search', mapOf(mapOf(response.tool_usage).web_search).num_requests);
    const output = mapsOf(response.output);
    if (output.length === 0) return [];
    const repeated = repeatedItems(output, this.#items);
    // The arguments of an open call are complete only when its stream reports that.
    const isOpen = (item: JsonObject, index: number): boolean =>
      isRunning(response) && this.#begunAs(item, index) !== undefined;
    return output.flatMap((item, index) =>
      repeated[index] || isOpen(item, index) ? [] : this.#take(item, index, []),
    );
  }

  /** If a call has no arguments, fills in the streamed ones, because some clients read only those. */
  #close(given: JsonObject, index: unknown, last: readonly JsonObject[]): ToolCall {
    const begun = this.#begunAs(given, index) ?? this.#begin(given, index);
    const isEmpty = given.type === 'function_call' && !given.arguments && begun.arguments !== '';
    const item = isEmpty ? { ...given, arguments: begun.arguments } : given;
    this.#open.delete(begun);
    for (const id of [item.id, item.call_id, begun.item.id]) if (id) this.#closedIds.add(id);
    this.#items.push(item);
    return { ...toCall(item, numberOf(index)), pieces: [...begun.pieces, ...last] };
  }

  #take(item: JsonObject, index: unknown, last: readonly JsonObject[]): ToolCall[] {
    if (isCall(item)) return [this.#close(item, index, last)];
    this.#items.push(item);
    const type = textOf(item.type);
    if (type === 'mcp_call')
      this.#providerCalls?.see([...namesOfTool(textOf(item.name), textOf(item.server_label)), 'remote_mcp']);
    else if (isHosted(item)) this.#providerCalls?.see(['code_execution', 'shell']);
    else if (type.endsWith('_call'))
      this.#providerCalls?.see(namesOfProviderTool(type.slice(0, -'_call'.length)));
    return [];
  }
}

/** The calls that share the most labels with an event. llama-server has no index, and a `call_id` as the `item_id`. */
function bestFits(calls: readonly Streamed[], { id, call_id }: JsonObject, index?: unknown): Streamed[] {
  const fitOf = ({ item, index: own }: Streamed): number =>
    Number([id, call_id].some((each) => each && (each === item.id || each === item.call_id))) +
    Number(typeof index === 'number' && index === own);
  const best = Math.max(1, ...calls.map(fitOf));
  return calls.filter((call) => fitOf(call) === best);
}
