// Restores withheld calls and their error results in the messages of a converse request.

import { isMap, type JsonObject, listOf, mapOf, textOf } from '../../../json/json.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import { type MessageForms, restoreMessages } from '../../../tool-calls/restored-messages.ts';
import type { ModelAnswer, WithheldCalls } from '../../../tool-calls/tool-dialect.ts';

const FORMS: MessageForms = {
  isCall: ({ toolUse }) => isMap(toolUse),
  isResult: ({ toolResult }) => isMap(toolResult),
  toBlock,
  signatureOf,
};

export function signatureOf({ reasoningContent }: JsonObject): string {
  const { reasoningText, redactedContent } = mapOf(reasoningContent);
  return textOf(redactedContent ?? mapOf(reasoningText).signature);
}

/** The result has no `status`, because most families of models reject that field. Its text says that it failed. */
export function toResult({ toolUse }: JsonObject, error: string): JsonObject {
  return { toolResult: { toolUseId: mapOf(toolUse).toolUseId, content: [{ text: error }] } };
}

export function toStored(call: JsonObject, { parts }: ModelAnswer): JsonObject {
  const isSigned = parts.some((part) => signatureOf(part) !== '');
  return isSigned ? call : { ...call, toolUse: { ...mapOf(call.toolUse), input: {} } };
}

export function restore(request: RequestDocument, withheld: WithheldCalls): void {
  // Bedrock rejects a history with calls in a request without tools.
  if (isMap(request.get('toolConfig'))) restoreMessages(request, withheld, FORMS);
}

export function askAgain(
  request: RequestDocument,
  { parts }: ModelAnswer,
  results: readonly JsonObject[],
): void {
  const { toolChoice, ...unforced } = mapOf(request.get('toolConfig'));
  // A forced tool would be chosen again.
  if (toolChoice !== undefined && mapOf(toolChoice).auto === undefined) request.set('toolConfig', unforced);
  // Models generate blank text blocks, but Bedrock rejects them as input.
  const content = parts.filter(({ text }) => typeof text !== 'string' || text.trim() !== '').map(toBlock);
  const turn = [
    { role: 'assistant', content },
    { role: 'user', content: results },
  ];
  request.set('messages', [...listOf(request.get('messages')), ...turn]);
}

/** A block has exactly one member. */
function toBlock(part: JsonObject): JsonObject {
  return isMap(part.toolUse) ? { ...part, id: undefined } : part;
}
