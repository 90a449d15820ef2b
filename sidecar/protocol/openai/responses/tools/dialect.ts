// The `ToolDialect` of the Responses API.

import { mapOf, textOf } from '../../../json/json.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { ResponseReader } from './reader.ts';
import { ResponseRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'openai/responses',
  // Finds "_call", the "call_id" of a call of an unknown type, and "num_requests", the count of web searches. A pattern
  // that starts with the underscore is three times slower, because every event has several.
  marker: toMarker(/call(?:["_](?<=_call.)|_id"(?<="call_id"))|quests"(?<=_requests"): ?[1-9]/),
  listsCallsAgain: true,
  // Codex does not count an SSE comment as activity.
  keepAlive: 'event: keepalive\ndata: {"type":"keepalive"}\n\n',
  namesEvents: true,
  createReader: (providerCalls) => new ResponseReader(providerCalls),
  createRewriter: (responseId) => new ResponseRewriter(responseId),
  wantsJson: (request) => textOf(mapOf(mapOf(request.get('text')).format).type).startsWith('json'),
  filterOffers,
};
