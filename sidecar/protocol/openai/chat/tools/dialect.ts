// The `ToolDialect` of chat completions.

import { type JsonObject, mapOf, mapsOf, textOf } from '../../../json/json.ts';
import { addSystemMessage } from '../../../tool-calls/instructions.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { SILENT_TOKENS } from './logprobs.ts';
import { filterOffers } from './offers.ts';
import { ChatReader } from './reader.ts';
import { ChatRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'openai/chat',
  marker: toMarker(new RegExp(`_calls?"(?!:null)|${SILENT_TOKENS.source}`)),
  keepAlive: ': keep-alive\n\n',
  toEmptyEvent,
  namesEvents: false,
  createReader: (providerCalls) => new ChatReader(providerCalls),
  createRewriter: (responseId, callsBefore, lengths) =>
    new ChatRewriter(responseId, callsBefore, lengths?.reasoning_details),
  wantsJson: (request) => textOf(mapOf(request.get('response_format')).type).startsWith('json'),
  addInstruction: (request, text) => addSystemMessage(request, 'messages', text),
  filterOffers,
};

/**
 * SDKs drop comments, so an agent that times its events needs a chunk. The role moves into that chunk: some clients take
 * the type of the message from its first chunk, and others concatenate a repeated role.
 */
function toEmptyEvent(buffered: JsonObject): { empty: JsonObject; rest: JsonObject | undefined } {
  const { id, object, created, model } = buffered;
  const [first = {}, ...others] = mapsOf(buffered.choices);
  const { role, ...delta } = mapOf(first.delta);
  const choice = { index: first.index ?? 0, delta: { role: role ?? undefined }, finish_reason: null };
  return {
    empty: { id, object, created, model, choices: [choice] },
    rest: role ? { ...buffered, choices: [{ ...first, delta }, ...others] } : undefined,
  };
}
