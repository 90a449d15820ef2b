// Restores withheld calls and their error results in the messages of a chat request.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { type RestoredTurn, restoreTurns } from '../../../tool-calls/restored-messages.ts';
import { restoreResponses, withResults } from '../../../tool-calls/restored-responses.ts';
import type { ToolHistory, WithheldCall, WithheldCalls } from '../../../tool-calls/tool-dialect.ts';
import { joinedItems } from './deltas.ts';
import { LEGACY } from './reader.ts';

const FORMS = { isCall: (part: JsonObject) => isMap(part.function ?? part.custom), signatureOf: () => '' };

/** Returns the fields that set the tool calls of a message or delta. */
export function toCallFields(calls: readonly JsonObject[]): JsonObject {
  const current = calls.filter(({ type }) => type !== LEGACY);
  return {
    tool_calls: current.length > 0 ? current : undefined,
    function_call: calls.find(({ type }) => type === LEGACY)?.function,
  };
}

export const history: ToolHistory = {
  signatureOf: FORMS.signatureOf,
  toResult(call, content) {
    if (call.type === LEGACY) return { role: 'function', name: mapOf(call.function).name, content };
    return { role: 'tool', tool_call_id: call.id, content };
  },
  toStored(call) {
    // Keep the call intact if it has `extra_content`. That field holds Gemini's signature, which may cover the
    // arguments.
    if (call.extra_content !== undefined) return call;
    if (isMap(call.custom)) return { ...call, custom: { ...call.custom, input: '' } };
    return { ...call, function: { ...mapOf(call.function), arguments: '{}' } };
  },
  restore(request, withheld) {
    const restore = (turn: readonly JsonObject[]): RestoredTurn[] =>
      turn[0]?.role === 'assistant'
        ? turn.flatMap((each) => restoreMessage(each, withheld))
        : [{ messages: turn }];
    // Without ids, as with Ollama, results are matched to calls by order.
    restoreTurns(request, 'messages', restore, (turn, owed) =>
      withResults(turn, owed, ({ role }) => role === 'tool'),
    );
  },
  toFollowUp(request, { parts }, results) {
    const [message = {}, ...calls] = parts;
    const response = {
      ...message,
      annotations: undefined,
      content: message.content || null,
      ...toCallFields(calls),
    };
    request.set('messages', [...listOf(request.get('messages')), response, ...results]);
    // A forced tool choice would make the model call the same tool again.
    const choice = mapOf(request.get('tool_choice'));
    const allowed = isMap(choice.allowed_tools) && {
      ...choice,
      allowed_tools: { ...choice.allowed_tools, mode: 'auto' },
    };
    request.set('tool_choice', allowed || undefined);
    request.set('function_call', undefined);
  },
};

/** Splits an assistant message into its original responses. */
function restoreMessage(message: JsonObject, withheld: WithheldCalls): RestoredTurn[] {
  const { content, tool_calls, function_call } = message;
  const given = [
    ...(typeof content === 'string' ? [{ text: content }] : mapsOf(content)),
    ...mapsOf(tool_calls),
    ...(isMap(function_call) ? [{ type: LEGACY, function: function_call }] : []),
  ];
  const responses = restoreResponses(given, withheld, FORMS);
  if (responses === undefined) return [{ messages: [message] }];
  const rest = { ...message };
  return responses.map(({ parts, owed }, at) => {
    const own = parts.filter((part) => !FORMS.isCall(part));
    const text = own.map(({ text }) => textOf(text)).join('') || null;
    const response = {
      ...(at < responses.length - 1 ? removeFirstThinking(rest, owed.at(-1)?.thinkingLengths) : rest),
      content: Array.isArray(content) && own.length > 0 ? own : text,
      ...toCallFields(parts.filter(FORMS.isCall)),
    };
    return { messages: [response], owed };
  });
}

/** Removes the first response's thinking from a merged message. The cache marker stays with the remainder. */
function removeFirstThinking(
  rest: Record<string, unknown>,
  lengths: WithheldCall['thinkingLengths'] = {},
): JsonObject {
  const share: Record<string, unknown> = { ...rest, cache_control: undefined };
  for (const [field, length] of Object.entries(lengths)) {
    const all = textOf(rest[field]) || joinedItems(listOf(rest[field]));
    if (all.length === 0) continue;
    [share[field], rest[field]] = [all.slice(0, length), all.slice(length)].map((part) =>
      part.length > 0 ? part : undefined,
    );
  }
  return share;
}
