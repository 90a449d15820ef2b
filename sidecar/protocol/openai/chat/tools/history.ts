// Restores withheld calls and their error results in the messages of a chat request.

import { isMap, type JsonObject, listOf, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import { restoreAnswers } from '../../../tool-calls/restored-answers.ts';
import type { ModelAnswer, WithheldCalls } from '../../../tool-calls/tool-dialect.ts';
import { LEGACY } from './reader.ts';

const FORMS = { isCall: (part: JsonObject) => isMap(part.function ?? part.custom), signatureOf: () => '' };

/** The fields that give a message or a delta exactly these calls. */
export function toCallFields(calls: readonly JsonObject[]): JsonObject {
  const current = calls.filter(({ type }) => type !== LEGACY);
  return {
    tool_calls: current.length > 0 ? current : undefined,
    function_call: calls.find(({ type }) => type === LEGACY)?.function,
  };
}

export function toResult(call: JsonObject, content: string): JsonObject {
  if (call.type === LEGACY) return { role: 'function', name: mapOf(call.function).name, content };
  return { role: 'tool', tool_call_id: call.id, content };
}

export function toStored(call: JsonObject): JsonObject {
  // `extra_content` has Gemini's signature, which may cover the arguments.
  if (call.extra_content !== undefined) return call;
  if (isMap(call.custom)) return { ...call, custom: { ...call.custom, input: '' } };
  return { ...call, function: { ...mapOf(call.function), arguments: '{}' } };
}

export function restore(request: RequestDocument, withheld: WithheldCalls): void {
  const messages = request.get('messages');
  if (!Array.isArray(messages) || !messages.every(isMap)) return;
  request.set(
    'messages',
    messages.flatMap((message) => restoreMessage(message, withheld)),
  );
}

function restoreMessage(message: JsonObject, withheld: WithheldCalls): JsonObject[] {
  const { role, content, tool_calls, function_call } = message;
  if (role !== 'assistant') return [message];
  const given = [
    ...(typeof content === 'string' ? [{ text: content }] : mapsOf(content)),
    ...mapsOf(tool_calls),
    ...(isMap(function_call) ? [{ type: LEGACY, function: function_call }] : []),
  ];
  const restored = restoreAnswers(given, withheld, FORMS)?.flatMap(({ parts, withheld: calls }) => [
    {
      ...message,
      content: parts.map(({ text }) => textOf(text)).join('') || null,
      ...toCallFields(parts.filter(FORMS.isCall)),
    },
    ...calls.map(({ result }) => result),
  ]);
  return restored ?? [message];
}

export function askAgain(
  request: RequestDocument,
  { parts }: ModelAnswer,
  results: readonly JsonObject[],
): void {
  const [message = {}, ...calls] = parts;
  const answer = {
    ...message,
    annotations: undefined,
    content: message.content || null,
    ...toCallFields(calls),
  };
  request.set('messages', [...listOf(request.get('messages')), answer, ...results]);
  // A forced tool would be chosen again.
  const choice = mapOf(request.get('tool_choice'));
  const allowed = isMap(choice.allowed_tools) && {
    ...choice,
    allowed_tools: { ...choice.allowed_tools, mode: 'auto' },
  };
  request.set('tool_choice', allowed || undefined);
  request.set('function_call', undefined);
}
