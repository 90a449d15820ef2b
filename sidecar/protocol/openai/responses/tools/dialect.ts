// The `ToolDialect` of the Responses API.

import { mapOf, textOf } from '../../../json/json.ts';
import { appendText } from '../../../tool-calls/instructions.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { ResponseReader } from './reader.ts';
import { ResponseRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'openai/responses',
  // Matches three strings: "_call", "call_id" (for calls of unknown types) and "num_requests" (the web search count).
  // The pattern does not start with the underscore, because every event has several and the search would be three times
  // slower.
  marker: toMarker(/call(?:["_](?<=_call.)|_id"(?<="call_id"))|quests"(?<=_requests"): ?[1-9]/),
  listsCallsAgain: true,
  // Codex does not count an SSE comment as activity.
  keepAlive: 'event: keepalive\ndata: {"type":"keepalive"}\n\n',
  namesEvents: true,
  createReader: (providerCalls) => new ResponseReader(providerCalls),
  createRewriter: (responseId) => new ResponseRewriter(responseId),
  wantsJson: (request) => textOf(mapOf(mapOf(request.get('text')).format).type).startsWith('json'),
  addInstruction: (request, text) =>
    request.set('instructions', appendText(request.get('instructions'), text)),
  filterOffers,
};
