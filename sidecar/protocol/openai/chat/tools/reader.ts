// Finds the tool calls in a chat completion. Their deltas may interleave, so a choice's calls are complete only at its
// finish_reason.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import {
  isMap,
  type JsonObject,
  listOf,
  mapOf,
  mapsOf,
  numberOf,
  textOf,
  toArguments,
} from '../../../json/json.ts';
import {
  CallReader,
  type CallStart,
  toToolCall,
  type UnfinishedCall,
} from '../../../tool-calls/call-reader.ts';
import { MAX_CALLS, type ModelResponse, type ToolCall, toStray } from '../../../tool-calls/tool-dialect.ts';
import { CALL_FIELDS, merge, thinkingLengthsOf } from './deltas.ts';
import { hasSilentTokens } from './logprobs.ts';
import { runnerOfCall } from './tool-types.ts';

/** The internal type of a `function_call`, the predecessor of `tool_calls`. */
export const LEGACY = 'function_call';

const COMPLETE_FINISH_REASONS: ReadonlySet<unknown> = new Set(['tool_calls', 'function_call', 'stop']);

/**
 * Reads the tool calls of a chat completion. The assembled parts are the message without its calls, followed by each
 * call.
 */
export class ChatReader extends CallReader {
  /**
   * The limit is higher here, because all calls in a choice stay unfinished until the choice ends. This reader retains
   * no fragments.
   */
  protected override readonly maxUnfinished = MAX_CALLS;
  readonly #message: Record<string, unknown> = { role: 'assistant' };
  #hasChoices = false;
  #finishReason: unknown;
  /**
   * Some servers send a finish_reason before the arguments are complete. The calls are then complete only at the end of
   * the response.
   */
  #finishesEarly = false;
  #awaitsCall = false;
  /** Some servers give each delta a new id. Clients disagree on which one counts, so such calls are buffered. */
  #changesIds = false;

  override get isInCall(): boolean {
    return super.isInCall || this.#awaitsCall;
  }

  override get response(): ModelResponse {
    const canContinue = !this.#hasChoices && COMPLETE_FINISH_REASONS.has(this.#finishReason);
    const parts = [this.#message, ...this.parts.filter((call) => !isStray(call))];
    return { id: this.id, parts, canContinue, thinkingLengths: thinkingLengthsOf(this.#message) };
  }

  read(event: JsonObject): ToolCall[] {
    const { id, choices } = event;
    this.id ||= textOf(id);
    const calls: ToolCall[] = [];
    for (const { index, delta, message, logprobs, finish_reason } of mapsOf(choices)) {
      const choice = numberOf(index);
      this.#hasChoices ||= choice > 0;
      const isWhole = isPlain(event, { message, delta });
      this.#add(choice, mapOf(isWhole ? message : delta), !isWhole);
      this.#awaitsCall = !finish_reason && hasSilentTokens(logprobs, mapOf(delta));
      if (!finish_reason) continue;
      this.#finishReason = finish_reason;
      calls.push(...this.#finish(choice));
    }
    return calls;
  }

  protected toCall(call: UnfinishedCall): ToolCall {
    const { part, index } = call;
    if (isStray(part)) return toStray(part, numberOf(index));
    const { name, input, arguments: args } = mapOf(part.function ?? part.custom);
    return toToolCall(call, name, isMap(part.function) ? args : { input });
  }

  /** The rewriter numbers a response's calls from 0, so a call may pass only under the index that it would get there. */
  protected override startOf({ part, index, key }: UnfinishedCall, place: number): CallStart | undefined {
    const { name, arguments: args } = mapOf(part.function);
    const isUsual = index === 0 && key === place && this.parts[place] === part && !this.#awaitsCall;
    if (!isUsual || this.#changesIds || typeof name !== 'string' || typeof args !== 'string')
      return undefined;
    return name === '' ? undefined : { names: namesOfTool(name), length: args.length };
  }

  #finish(choice: number): ToolCall[] {
    const calls = this.unfinished(choice);
    this.#finishesEarly ||= calls.some((call) => mayContinue(this.toCall(call)));
    return this.#finishesEarly ? [] : calls.map((call) => this.close(call));
  }

  #add(choice: number, delta: JsonObject, isStream: boolean): void {
    merge(this.#message, delta, CALL_FIELDS);
    if (isMap(delta.function_call))
      this.#addToCall(choice, LEGACY, { type: LEGACY, function: delta.function_call });
    for (const call of mapsOf(delta.tool_calls)) this.#addToCall(choice, isStream ? call.index : call, call);
  }

  #addToCall(choice: number, key: unknown, delta: JsonObject): void {
    let call = this.#openCallOf(choice, key, delta);
    if (isUnknownCall(delta)) this.providerCalls?.recordUnknown(textOf(delta.type));
    else if (call === undefined && isBlank(delta)) return;
    if (call === undefined || beginsAnother(call.part, delta)) {
      call = this.open(choice, {}, [], key);
      this.parts.push(call.part);
    }
    merge(call.part, delta, ['index']);
    this.#changesIds ||= Boolean(delta.id) && delta.id !== call.part.id;
  }

  /**
   * Finds the open call that a delta continues. An id takes precedence over an index, unless the delta names a tool. If
   * the delta has neither, it continues the last call that has no index. If there is no such call, it continues the
   * last call.
   */
  #openCallOf(choice: number, key: unknown, delta: JsonObject): UnfinishedCall | undefined {
    const own = this.unfinished(choice).filter((open) => (open.key === LEGACY) === (key === LEGACY));
    const byId = own.filter(({ part }) => delta.id && part.id === delta.id);
    const hasKey = (open: UnfinishedCall): boolean => open.key === key;
    if (key === undefined || key === null) return byId.at(-1) ?? own.findLast(hasKey) ?? own.at(-1);
    return byId.findLast(hasKey) ?? (isStray(delta) ? byId.at(-1) : undefined) ?? own.findLast(hasKey);
  }
}

/** A call of an unknown type has no name in the expected field, so it is treated as stray. */
function isUnknownCall({ type, function: given }: JsonObject): boolean {
  return textOf(type) !== '' && runnerOfCall(type) === undefined && !isMap(given);
}

/** Some servers write empty call fields into every delta, even if there is no call. */
function isBlank({ id, function: given, custom }: JsonObject): boolean {
  return !id && !Object.values({ ...mapOf(given), ...mapOf(custom) }).some(Boolean);
}

/** Whether the arguments of a function are not yet complete. */
export function mayContinue({ part, args }: ToolCall): boolean {
  return isMap(part.function) && (args === undefined || !part.function.arguments);
}

/**
 * Whether a choice is from a non-streaming response. The fields alone are not conclusive: some servers add an empty
 * `delta` to a non-streaming response, and some add the `message` so far to a stream chunk.
 */
export function isPlain({ object }: JsonObject, { message, delta }: JsonObject): boolean {
  if (!isMap(message) || !isMap(delta)) return isMap(message);
  return (
    object === 'chat.completion' &&
    !delta.content &&
    !delta.function_call &&
    listOf(delta.tool_calls).length === 0
  );
}

/**
 * Whether the delta starts a new call. Some servers give all calls the same index or none, and some send no id either.
 */
function beginsAnother(call: JsonObject, delta: JsonObject): boolean {
  const [known, given] = [mapOf(call.function), mapOf(delta.function)];
  if (!given.name || !known.name) return false;
  if (delta.id && call.id && delta.id !== call.id) return true;
  if (typeof delta.index !== 'number' && delta.type !== LEGACY && given.name !== known.name) return true;
  const beginsArguments = isMap(given.arguments) || textOf(given.arguments).trimStart().startsWith('{');
  return beginsArguments && Boolean(known.arguments) && toArguments(known.arguments) !== undefined;
}

/** Whether this part contains arguments that belong to no named call, by either id or index. */
function isStray(part: JsonObject): boolean {
  return !mapOf(part.function ?? part.custom).name;
}
