// Restores withheld calls and their error results in the messages of a request.

import { isMap, type JsonObject, listOf, mapOf, textOf } from '../../../json/json.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
import { addExchange, type MessageForms, restoreMessages } from '../../../tool-calls/restored-messages.ts';
import type { Continuation, ToolHistory } from '../../../tool-calls/tool-dialect.ts';

const FORMS: MessageForms = {
  isCall: ({ type }) => type === 'tool_use',
  isResult: ({ type }) => type === 'tool_result',
  toBlock: (part) => part,
  signatureOf,
};

export const history: ToolHistory = {
  signatureOf,
  // The result of a toolset action must include the toolset name, or the API rejects it.
  toResult: ({ id, toolset_name }, content) => ({
    type: 'tool_result',
    tool_use_id: id,
    ...(toolset_name ? { toolset_name } : {}),
    is_error: true,
    content,
  }),
  toStored: (call, { parts }) => (parts.some(signatureOf) ? call : { ...call, input: {} }),
  restore(request, withheld) {
    const lastRole = (): unknown => mapOf(listOf(request.get('messages')).at(-1)).role;
    const isTurnOpen = isResumption(request) && lastRole() === 'assistant';
    restoreMessages(request, withheld, FORMS);
    // A resumed request must end with the assistant's content so far. The tool results are sent in the next request,
    // after the turn ends.
    if (isTurnOpen && lastRole() === 'user')
      request.set('messages', listOf(request.get('messages')).slice(0, -1));
  },
  resume,
  isResumption,
  toFollowUp(request, { id, parts, container }, results) {
    if (container) request.set('container', { ...mapOf(request.get('container')), id: container });
    // A forced tool choice would make the model call the same tool again.
    const choice = mapOf(request.get('tool_choice'));
    if (choice.type === 'tool' || choice.type === 'any')
      request.set('tool_choice', { ...choice, type: 'auto', name: undefined });
    if (isMap(request.get('thread'))) {
      request.set('messages', []);
      resume(request, { answerId: id, results });
    } else addExchange(request, parts, results);
  },
};

function signatureOf(block: JsonObject): string {
  return textOf(block.type === 'redacted_thinking' ? block.data : block.signature);
}

function isResumption(request: RequestDocument): boolean {
  return Boolean(mapOf(request.get('resumption')).token);
}

function resume(request: RequestDocument, { answerId, results }: Continuation): void {
  request.set('thread', { type: 'continue', previous_message_id: answerId });
  if (results.length > 0)
    request.set('messages', [{ role: 'user', content: results }, ...listOf(request.get('messages'))]);
}
