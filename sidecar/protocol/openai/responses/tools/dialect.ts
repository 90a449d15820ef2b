// The `ToolDialect` of the responses API.

import { mapOf, textOf } from '../../../json/json.ts';
import { type ToolDialect, toMarker } from '../../../tool-calls/tool-dialect.ts';
import { history } from './history.ts';
import { filterOffers } from './offers.ts';
import { ResponseReader } from './reader.ts';
import { ResponseRewriter } from './rewriter.ts';

export const tools: ToolDialect = {
  ...history,
  name: 'openai/responses',
  // The second word is the end of "num_requests", the count of web searches. The third finds a call of an unknown type.
  marker: toMarker(/_(?:call["_]|requests": ?[1-9]|id"(?<="call_id"))/),
  listsCallsAgain: true,
  // Codex does not count an SSE comment as activity.
  keepAlive: 'event: keepalive\ndata: {"type":"keepalive"}\n\n',
  namesEvents: true,
  createReader: (providerCalls) => new ResponseReader(providerCalls),
  createRewriter: (answerId) => new ResponseRewriter(answerId),
  wantsJson: (request) => textOf(mapOf(mapOf(request.get('text')).format).type).startsWith('json'),
  filterOffers,
};
