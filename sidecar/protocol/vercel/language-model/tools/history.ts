// Restores withheld calls and their error results in a prompt.

import { type JsonObject, mapOf, textOf } from '../../../json/json.ts';
import { addExchange, type MessageForms, restoreMessages } from '../../../tool-calls/restored-messages.ts';
import type { ToolHistory } from '../../../tool-calls/tool-dialect.ts';

const FORMS: MessageForms = {
  layout: { field: 'prompt', resultRole: 'tool' },
  isCall: ({ type, providerExecuted }) => type === 'tool-call' && !providerExecuted,
  isResult: ({ type }) => type === 'tool-result',
  toBlock: (part) => part,
  signatureOf,
};

export const history: ToolHistory = {
  signatureOf,
  toResult: ({ toolCallId, toolName }, value) => ({
    type: 'tool-result',
    toolCallId,
    toolName,
    output: { type: 'error-text', value },
  }),
  toStored: (call, { parts }) => (parts.some(anySignatureOf) ? call : { ...call, input: {} }),
  restore: (request, withheld) => restoreMessages(request, withheld, FORMS),
  toFollowUp(request, { parts }, results) {
    // A forced tool choice would make the model call the same tool again.
    const { type } = mapOf(request.get('toolChoice'));
    if (type === 'tool' || type === 'required') request.set('toolChoice', { type: 'auto' });
    addExchange(request, parts, results, FORMS.layout);
  },
};

function signatureOf(part: JsonObject): string {
  return part.type === 'reasoning' ? anySignatureOf(part) : '';
}

/** Each vendor stores its signature under its own key. Google also signs tool calls. */
function anySignatureOf({ providerOptions }: JsonObject): string {
  return Object.values(mapOf(providerOptions))
    .map(mapOf)
    .map(({ signature, redactedData, thoughtSignature }) =>
      textOf(signature ?? redactedData ?? thoughtSignature),
    )
    .join('');
}
