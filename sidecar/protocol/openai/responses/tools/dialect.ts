// The `ToolDialect` of the Responses API.

import { mapOf, textOf } from '../../../json/json.ts';
import { appendText } from '../../../tool-calls/instructions.ts';
import type { RequestDocument } from '../../../tool-calls/request-document.ts';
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
  addInstruction,
  filterOffers,
};

/** xAI rejects `instructions` in a request that continues an earlier response, so there the text joins the input. */
function addInstruction(request: RequestDocument, text: string): void {
  const [input, instructions] = [request.get('input'), request.get('instructions')];
  const isChainedAtXai =
    request.get('previous_response_id') && /(?:^|[/.])grok/i.test(textOf(request.get('model')));
  if (!isChainedAtXai || instructions) request.set('instructions', appendText(instructions, text));
  else if (Array.isArray(input)) request.set('input', [...input, { role: 'user', content: text }]);
  else request.set('input', appendText(input, text));
}
