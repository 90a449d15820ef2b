// Finds the tool calls in a response: items that are complete at their output_item.done.

import { isMap, type JsonObject, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import { assign, CallReader, type CallStart, type UnfinishedCall } from '../../../tool-calls/call-reader.ts';
import { namesOfProviderTool, namesOfRemoteTool } from '../../../tool-calls/provider-calls.ts';
import { type ToolCall, toStray } from '../../../tool-calls/tool-dialect.ts';
import { isCall, isHosted, isUnknownCall } from '../tool-types.ts';
import { namesOf, toCall } from './call-items.ts';
import { repeatedItems } from './same-items.ts';

const ARGUMENTS_EVENT = /^response\.(function_call_arguments|custom_tool_call_input)\./;
const TEXT_EVENT = /^response\.(output_text|content_part|reasoning|refusal)/;

/** Whether a response may still be in progress. */
function isRunning({ status }: JsonObject): boolean {
  return status === 'queued' || status === 'in_progress';
}

/**
 * Reads the tool calls of a Responses API response. If only argument events have arrived for a call so far, its part
 * contains just an id.
 */
export class ResponseReader extends CallReader {
  readonly #closedIds = new Set<unknown>();

  read(event: JsonObject): ToolCall[] {
    const { type, item, output_index: index } = event;
    if (!isMap(item))
      return event.response || event.output ? this.#readResponse(event) : this.#readPiece(event);
    if (type === 'response.output_item.done') return this.#readItem(item, index, [event]);
    if (!isCall(item)) return [];
    const begun = this.#begunAs(item, index);
    const call = begun && !isCall(begun.part) ? begun : this.open(index, item);
    call.part = item;
    call.pieces.push(event);
    return [];
  }

  /**
   * Returns the unfinished calls. Two cases are reported as stray calls: arguments that belong to no call, and a second
   * start event for a finished call.
   */
  override end(): ToolCall[] {
    return this.unfinished().flatMap(({ part, index, pieces }): ToolCall[] =>
      isCall(part) && !this.#closedIds.has(part.call_id ?? part.id)
        ? this.#readItem(part, index, []).map((call) => ({ ...call, args: undefined }))
        : [{ ...toStray(part, numberOf(index)), pieces }],
    );
  }

  protected toCall({ part, index, pieces }: UnfinishedCall): ToolCall {
    return { ...toCall(part, numberOf(index)), pieces };
  }

  protected override startOf({ part, input }: UnfinishedCall): CallStart | undefined {
    return isCall(part) && part.name ? { names: namesOf(part), length: input.length } : undefined;
  }

  #readPiece(event: JsonObject): ToolCall[] {
    const { item_id: id, output_index: index } = event;
    const type = textOf(event.type);
    const isArguments = ARGUMENTS_EVENT.test(type);
    if (TEXT_EVENT.test(type) || (!isArguments && id === undefined && index === undefined)) return [];
    const open = this.unfinished();
    if (this.#closedIds.has(id) && bestFits(open, { id }).length === 0) return [toStray(event, 0)];
    const fits = bestFits(open, { id }, index);
    const last = assign(event, fits.length === 0 && isArguments ? this.#mayOwn(id, index) : fits);
    if (last && isArguments) last.input = textOf(event.arguments) || last.input + textOf(event.delta);
    return [];
  }

  /**
   * Returns the candidate calls for arguments whose id and index have not been seen before. The candidates are the open
   * calls without a conflicting index. If there are none, opens a new call.
   */
  #mayOwn(id: unknown, index: unknown): UnfinishedCall[] {
    const calls = this.unfinished().filter((call) => index === undefined || call.index === undefined);
    return calls.length > 0 ? calls : [this.open(index, { id })];
  }

  /** The open call that this item continues. Some servers give it a different id in each event. */
  #begunAs(item: JsonObject, index: unknown): UnfinishedCall | undefined {
    const alike = this.unfinished().filter((call) => (call.part.name || item.name) === item.name);
    return (
      bestFits(alike, item, index)[0] ?? alike.find((call) => call.index === undefined && isCall(call.part))
    );
  }

  /** Reads a complete response object. Some servers send output items only in that object, without separate events. */
  #readResponse(event: JsonObject): ToolCall[] {
    const response = mapOf(event.response ?? event);
    this.id ||= textOf(response.id);
    this.canContinue ||=
      event.type === 'response.completed' ||
      response.status === 'completed' ||
      (event.type === 'response.done' && !response.status);
    this.providerCalls?.report('web_search', mapOf(mapOf(response.tool_usage).web_search).num_requests);
    const output = mapsOf(response.output);
    if (output.length === 0) return [];
    const repeated = repeatedItems(output, this.parts);
    // The arguments of an open call are complete only when its stream reports that.
    const isOpen = (item: JsonObject, index: number): boolean =>
      isRunning(response) && this.#begunAs(item, index) !== undefined;
    return output.flatMap((item, index) =>
      repeated[index] || isOpen(item, index) ? [] : this.#readItem(item, index, []),
    );
  }

  /**
   * Closes a call. If its final item has no arguments, uses the streamed ones, because some clients read only those.
   */
  #close(given: JsonObject, index: unknown, last: readonly JsonObject[]): ToolCall {
    const call = this.#begunAs(given, index) ?? this.open(index, given);
    const isEmpty = given.type === 'function_call' && !given.arguments && call.input !== '';
    for (const id of [given.id, given.call_id, call.part.id]) if (id) this.#closedIds.add(id);
    call.part = isEmpty ? { ...given, arguments: call.input } : given;
    call.pieces.push(...last);
    this.parts.push(call.part);
    return { ...this.close(call), index: numberOf(index) };
  }

  #readItem(item: JsonObject, index: unknown, last: readonly JsonObject[]): ToolCall[] {
    if (isUnknownCall(item)) this.providerCalls?.recordUnknown(textOf(item.type));
    if (isCall(item)) return [this.#close(item, index, last)];
    this.parts.push(item);
    const type = textOf(item.type);
    if (type === 'mcp_call') this.providerCalls?.record(namesOfRemoteTool(item.name, item.server_label));
    else if (isHosted(item)) this.providerCalls?.record(['code_execution', 'shell']);
    else if (type.endsWith('_call'))
      this.providerCalls?.record(namesOfProviderTool(type.slice(0, -'_call'.length)));
    return [];
  }
}

/**
 * Returns the calls that best match an event's id and index. llama-server sends no index, and puts the `call_id` in
 * `item_id`.
 */
function bestFits(
  calls: readonly UnfinishedCall[],
  { id, call_id }: JsonObject,
  index?: unknown,
): UnfinishedCall[] {
  const fitOf = ({ part, index: own }: UnfinishedCall): number =>
    Number([id, call_id].some((each) => each && (each === part.id || each === part.call_id))) +
    Number(typeof index === 'number' && index === own);
  const best = Math.max(1, ...calls.map(fitOf));
  return calls.filter((call) => fitOf(call) === best);
}
