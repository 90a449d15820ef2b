// Rewrites a chat completion, adding notices to its content. The allowed calls follow them, each in one chunk.

import { isMap, type JsonObject, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import type { AnswerRewriter, Notices, ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { toCallFields } from './history.ts';
import { isPlain } from './reader.ts';

export class ChatRewriter implements AnswerRewriter {
  readonly #id: string;
  /** The number of calls that the agent has received, by choice. */
  readonly #callCounts = new Map<number, number>();
  /** The content of plain answers, by choice. */
  readonly #contents = new Map<number, string>();
  #isFirst = true;
  #closing: JsonObject[] = [];

  constructor(id: string, callsBefore: number) {
    this.#id = id;
    this.#callCounts.set(0, callsBefore);
  }

  rewrite(events: readonly JsonObject[], calls: readonly ToolCall[], notices: Notices): JsonObject[] {
    const last = events.findLast(({ choices }) => mapsOf(choices).length > 0) ?? {};
    const choices = mapsOf(last.choices);
    if (choices.some((choice) => isPlain(last, choice))) {
      this.#closing.push({
        ...last,
        choices: choices.map((choice) => this.#rewriteWhole(choice, calls, notices)),
      });
      return [];
    }
    const toChunk = (index: number, delta: JsonObject): JsonObject =>
      this.#toChunk(last, [{ index, delta, finish_reason: null }]);
    return [
      ...events.flatMap((event) => this.#withoutCalls(event)),
      ...[...notices].flatMap(([{ index }, notice]) =>
        notice ? [toChunk(index, { content: notice.text })] : [],
      ),
      ...calls
        .filter((call) => !notices.has(call))
        .map(({ index, part }) => toChunk(index, toCallFields([{ index: this.#count(index, 1), ...part }]))),
    ];
  }

  next(): void {
    this.#isFirst = false;
    this.#closing = [];
  }

  end(): JsonObject[] {
    const stopped = (choice: JsonObject): JsonObject => {
      const promisesCalls = choice.finish_reason === 'tool_calls' || choice.finish_reason === 'function_call';
      return promisesCalls && !this.#callCounts.get(numberOf(choice.index))
        ? { ...choice, finish_reason: 'stop' }
        : choice;
    };
    return this.#closing.map((event) => ({
      ...event,
      id: this.#id,
      choices: mapsOf(event.choices).map(stopped),
    }));
  }

  /** Adds to a choice's count of calls. Returns the previous count. */
  #count(choice: number, calls: number): number {
    const before = this.#callCounts.get(choice) ?? 0;
    this.#callCounts.set(choice, before + calls);
    return before;
  }

  #rewriteWhole(choice: JsonObject, calls: readonly ToolCall[], notices: Notices): JsonObject {
    const index = numberOf(choice.index);
    const message = mapOf(choice.message);
    const own = calls.filter((call) => call.index === index);
    const allowed = own.filter((call) => !notices.has(call)).map(({ part }) => part);
    const texts = [
      this.#contents.get(index),
      ...textsOf(message.content),
      ...own.map((call) => notices.get(call)?.text),
    ];
    const content = texts.join('');
    this.#contents.set(index, content);
    this.#count(index, allowed.length);
    return { ...choice, message: { ...message, content: content || null, ...toCallFields(allowed) } };
  }

  /** Removes the calls from an event. Finish reasons and usage are buffered until the end. */
  #withoutCalls(event: JsonObject): JsonObject[] {
    if (!Array.isArray(event.choices)) return [event];
    const choices = mapsOf(event.choices);
    const ends = choices
      .filter(({ finish_reason }) => finish_reason)
      .map((choice) => ({ ...choice, delta: {}, logprobs: null }));
    const isUsage = isMap(event.usage) && (choices.length === 0 || this.#closing.length > 0);
    if (ends.length > 0 || isUsage) this.#closing.push({ ...event, choices: ends });
    const rest = choices
      .map((choice) => ({ ...choice, delta: this.#restOf(mapOf(choice.delta)), finish_reason: null }))
      .filter(({ delta }) => Object.values(delta).some(Boolean));
    return rest.length === 0 ? [] : [this.#toChunk(event, rest)];
  }

  /** Clients concatenate a repeated role like text, so only the first answer sends it. */
  #restOf(delta: JsonObject): JsonObject {
    return { ...delta, ...toCallFields([]), role: this.#isFirst ? delta.role : undefined };
  }

  #toChunk(like: JsonObject, choices: readonly JsonObject[]): JsonObject {
    return { ...like, id: this.#id, choices, usage: undefined };
  }
}

function textsOf(content: unknown): string[] {
  return typeof content === 'string' ? [content] : mapsOf(content).map(({ text }) => textOf(text));
}
