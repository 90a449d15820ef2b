// Restores withheld calls and their error results in the messages of a Converse request.

import { isMap, type JsonObject, mapOf, textOf } from '../../../json/json.ts';
import { addExchange, type MessageForms, restoreMessages } from '../../../tool-calls/restored-messages.ts';
import type { ToolHistory } from '../../../tool-calls/tool-dialect.ts';

const FORMS: MessageForms = {
  isCall: ({ toolUse }) => isMap(toolUse),
  isResult: ({ toolResult }) => isMap(toolResult),
  toBlock,
  signatureOf,
};

export const history: ToolHistory = {
  signatureOf,
  // Omit `status`, because most model families reject that field. The result text already says that the call failed.
  toResult: ({ toolUse }, text) => ({
    toolResult: { toolUseId: mapOf(toolUse).toolUseId, content: [{ text }] },
  }),
  toStored: (call, { parts }) =>
    parts.some(signatureOf) ? call : { ...call, toolUse: { ...mapOf(call.toolUse), input: {} } },
  restore(request, withheld) {
    // Bedrock rejects tool calls in the history if the request defines no tools.
    if (isMap(request.get('toolConfig'))) restoreMessages(request, withheld, FORMS);
  },
  toFollowUp(request, { parts }, results) {
    const { toolChoice, ...unforced } = mapOf(request.get('toolConfig'));
    // A forced tool choice would make the model call the same tool again.
    if (toolChoice !== undefined && mapOf(toolChoice).auto === undefined) request.set('toolConfig', unforced);
    addExchange(request, parts.map(toBlock), results);
  },
};

function signatureOf({ reasoningContent }: JsonObject): string {
  const { reasoningText, redactedContent } = mapOf(reasoningContent);
  return textOf(redactedContent ?? mapOf(reasoningText).signature);
}

/** Removes the added `id` from a tool call, because a Converse block must have exactly one member. */
function toBlock(part: JsonObject): JsonObject {
  return isMap(part.toolUse) ? { ...part, id: undefined } : part;
}
