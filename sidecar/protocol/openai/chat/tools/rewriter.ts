// Rewrites a chat completion, adding notices to its content. The allowed calls are sent after the notices, each in a
// single chunk.

import { isMap, type JsonObject, mapOf, mapsOf, numberOf, textOf } from '../../../json/json.ts';
import { CallRewriter } from '../../../tool-calls/call-rewriter.ts';
import type { Notices, ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { addMessage, merge } from './deltas.ts';
import { toCallFields } from './history.ts';
import { hasSilentTokens } from './logprobs.ts';
import { isPlain, mayContinue } from './reader.ts';

export class ChatRewriter extends CallRewriter {
  /** The number of calls that the agent has received, by choice. */
  readonly #callCounts = new Map<number, number>();
  /** For each choice, the message merged from all non-streaming responses so far. */
  readonly #messages = new Map<number, Record<string, unknown>>();

  constructor(id: string, callsBefore: number, details = 0) {
    super(id);
    // Continue the indexes of `reasoning_details` across responses, because clients merge the items by index.
    this.numbers.of(details - 1);
    this.#callCounts.set(0, callsBefore);
  }

  rewrite(events: readonly JsonObject[], calls: readonly ToolCall[], notices: Notices): JsonObject[] {
    const last = events.findLast(({ choices }) => mapsOf(choices).length > 0) ?? {};
    const choices = mapsOf(last.choices);
    if (choices.some((choice) => isPlain(last, choice))) {
      this.closing.push({
        ...last,
        choices: choices.map((choice) => this.#rewriteWhole(choice, calls, notices)),
      });
      return [];
    }
    const toChunk = (index: number, delta: JsonObject): JsonObject =>
      this.#toChunk(last, [{ index, delta, finish_reason: null }]);
    return [
      ...events.flatMap((event) => this.#withoutCalls(event, notices)),
      ...[...notices].flatMap(([{ index }, notice]) =>
        notice ? [toChunk(index, { content: notice.text })] : [],
      ),
      ...calls
        .filter((call) => !notices.has(call))
        .map((call) =>
          toChunk(call.index, toCallFields([{ index: this.#count(call.index, 1), ...toOwn(call, notices) }])),
        ),
    ];
  }

  end(): JsonObject[] {
    const stopped = (choice: JsonObject): JsonObject => {
      const promisesCalls = choice.finish_reason === 'tool_calls' || choice.finish_reason === 'function_call';
      return promisesCalls && !this.#callCounts.get(numberOf(choice.index))
        ? { ...choice, finish_reason: 'stop' }
        : choice;
    };
    return this.closing.map((event) => ({
      ...event,
      id: this.id,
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
    const own = calls.filter((call) => call.index === index);
    const allowed = own.filter((call) => !notices.has(call)).map(({ part }) => part);
    const message = this.#messages.getOrInsert(index, {});
    addMessage(message, mapOf(choice.message));
    for (const call of own) merge(message, { content: notices.get(call)?.text });
    this.#count(index, allowed.length);
    return {
      ...withoutTokens(choice, choice.message, notices),
      message: { ...message, content: message.content || null, ...toCallFields(allowed) },
    };
  }

  /** Removes the calls from an event. Finish reasons and usage are buffered until the end. */
  #withoutCalls(event: JsonObject, notices: Notices): JsonObject[] {
    if (!Array.isArray(event.choices)) return [event];
    const choices: JsonObject[] = mapsOf(event.choices).map((choice) => ({
      ...withoutTokens(choice, choice.delta, notices),
      message: isMap(choice.message) ? { ...choice.message, ...toCallFields([]) } : choice.message,
    }));
    const ends = choices
      .filter(({ finish_reason }) => finish_reason)
      .map((choice) => ({ ...choice, delta: {}, logprobs: null }));
    const isUsage = isMap(event.usage) && (choices.length === 0 || this.closing.length > 0);
    if (ends.length > 0 || isUsage) this.closing.push({ ...event, choices: ends });
    const rest = choices.flatMap(({ finish_reason, ...choice }) => {
      const delta = this.#restOf(mapOf(choice.delta));
      const hasMore = !finish_reason && Object.values({ ...choice, index: 0, delta: 0 }).some(Boolean);
      return hasMore || Object.values(delta).some(Boolean) ? [{ ...choice, delta, finish_reason: null }] : [];
    });
    return rest.length > 0 || (choices.length === 0 && !isUsage) ? [this.#toChunk(event, rest)] : [];
  }

  /** Omits the role from later responses, because clients concatenate a repeated role like text. */
  #restOf(delta: JsonObject): JsonObject {
    const renumbered = (item: JsonObject) =>
      typeof item.index === 'number' ? { ...item, index: this.numbers.of(item.index) } : item;
    const reasoning_details = delta.reasoning_details && mapsOf(delta.reasoning_details).map(renumbered);
    return { ...delta, ...toCallFields([]), reasoning_details, role: this.isFirst ? delta.role : undefined };
  }

  #toChunk(like: JsonObject, choices: readonly JsonObject[]): JsonObject {
    return { ...like, id: this.id, choices, usage: undefined };
  }
}

function withoutTokens(choice: JsonObject, message: unknown, notices: Notices): JsonObject {
  const isWithheld = notices.size > 0 && hasSilentTokens(choice.logprobs, mapOf(message));
  return isWithheld ? { ...choice, logprobs: null } : choice;
}

/**
 * Returns what the agent still lacks of an allowed call. If the server gives two calls the same id and index, malformed
 * arguments may contain fragments of a withheld call. Such arguments are therefore replaced. The replacement is also
 * invalid JSON, so that the agent does not run the tool with no arguments.
 */
function toOwn(call: ToolCall, notices: Notices): JsonObject {
  const { part, args, passedLength } = call;
  const isMixed = args === undefined && isMap(part.function) && [...notices.keys()].some(mayContinue);
  if (passedLength !== undefined)
    return {
      function: { arguments: isMixed ? '' : textOf(mapOf(part.function).arguments).slice(passedLength) },
    };
  return isMixed ? { ...part, function: { ...mapOf(part.function), arguments: '{' } } : part;
}
