// Restores withheld calls and their error results in the messages of a request.

import { isMap, type JsonObject, listOf, mapOf, textOf } from '../../../json/json.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import { type MessageForms, restoreMessages } from '../../../tool-calls/restored-messages.ts';
import type { Continuation, ModelAnswer, WithheldCalls } from '../../../tool-calls/tool-dialect.ts';

const FORMS: MessageForms = {
  isCall: ({ type }) => type === 'tool_use',
  isResult: ({ type }) => type === 'tool_result',
  toBlock: (part) => part,
  signatureOf,
};

export function signatureOf(block: JsonObject): string {
  return textOf(block.type === 'redacted_thinking' ? block.data : block.signature);
}

export function toResult(call: JsonObject, error: string): JsonObject {
  return { type: 'tool_result', tool_use_id: call.id, is_error: true, content: error };
}

export function toStored(call: JsonObject, { parts }: ModelAnswer): JsonObject {
  return parts.some(signatureOf) ? call : { ...call, input: {} };
}

export function restore(request: RequestDocument, withheld: WithheldCalls): void {
  restoreMessages(request, withheld, FORMS);
}

export function resume(request: RequestDocument, { answerId, results }: Continuation): void {
  request.set('thread', { type: 'continue', previous_message_id: answerId });
  if (results.length > 0)
    request.set('messages', [{ role: 'user', content: results }, ...listOf(request.get('messages'))]);
}

export function askAgain(
  request: RequestDocument,
  { id, parts, container }: ModelAnswer,
  results: readonly JsonObject[],
): void {
  if (container) request.set('container', { ...mapOf(request.get('container')), id: container });
  // A forced tool would be chosen again.
  const choice = mapOf(request.get('tool_choice'));
  if (choice.type === 'tool' || choice.type === 'any')
    request.set('tool_choice', { ...choice, type: 'auto', name: undefined });
  if (isMap(request.get('thread'))) {
    request.set('messages', []);
    resume(request, { answerId: id, results });
    return;
  }
  // The API generates blank text blocks, but rejects them as input.
  const content = parts.filter((block) => block.type !== 'text' || textOf(block.text).trim() !== '');
  request.set('messages', [
    ...listOf(request.get('messages')),
    { role: 'assistant', content },
    { role: 'user', content: results },
  ]);
}
